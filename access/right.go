package access

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/ops"
)

// Operation is what somebody wants to do with a resource, as ops.ACL spells it.
type Operation string

// Kafka's operations that mean something here.
const (
	All             Operation = "ALL" // in ACLs only
	Read            Operation = "READ"
	Write           Operation = "WRITE"
	Create          Operation = "CREATE"
	Delete          Operation = "DELETE"
	Alter           Operation = "ALTER"
	Describe        Operation = "DESCRIBE"
	ClusterAction   Operation = "CLUSTER_ACTION"
	DescribeConfigs Operation = "DESCRIBE_CONFIGS"
	AlterConfigs    Operation = "ALTER_CONFIGS"
	IdempotentWrite Operation = "IDEMPOTENT_WRITE"
)

// implied is what else an ACL allows that allows an operation. A denial implies nothing.
var implied = map[Operation]Operation{Read: Describe, Write: Describe, Delete: Describe, Alter: Describe, AlterConfigs: DescribeConfigs}

// Right is an operation on one resource.
type Right struct {
	Operation    Operation
	ResourceType string
	Name         string
}

// Topic is the right to do this with a topic.
func (o Operation) Topic(name string) Right { return Right{o, ops.ResourceTopic, name} }

// Group is the right to do this with a consumer group.
func (o Operation) Group(id string) Right { return Right{o, ops.ResourceGroup, id} }

// TransactionalID is the right to do this with a transactional ID.
func (o Operation) TransactionalID(id string) Right { return Right{o, ops.ResourceTransactionalID, id} }

// Subject is the right to do this with a subject of the schema registry. The right on its topic will do too, or for a subject
// that is not named after one, that on the cluster.
func (o Operation) Subject(name string) Right { return Right{o, ops.ResourceSubject, name} }

// enclosing returns the right on the topic or the cluster that a right on a subject is a part of.
func (r Right) enclosing() Right {
	for _, suffix := range []string{"-value", "-key"} {
		if topic, found := strings.CutSuffix(r.Name, suffix); found && ops.CheckTopicName(topic) == nil {
			return r.Operation.Topic(topic)
		}
	}
	return r.Operation.Cluster()
}

// Cluster is the right to do this with the cluster.
func (o Operation) Cluster() Right { return Right{o, ops.ResourceCluster, ops.ClusterName} }

// String is for people. It cuts long names short.
func (r Right) String() string {
	if r.ResourceType == ops.ResourceCluster {
		return fmt.Sprintf("%s on CLUSTER", r.Operation)
	}
	if r.ResourceType == ops.ResourceSubject && r.enclosing().ResourceType == ops.ResourceTopic {
		return fmt.Sprintf("%s or on %s %.256q", r.enclosing(), r.ResourceType, r.Name)
	}
	return fmt.Sprintf("%s on %s %.256q", r.Operation, r.ResourceType, r.Name)
}
