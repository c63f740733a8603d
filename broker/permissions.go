package broker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// needs is the permissions that a request requires, as in Apache Kafka. Most denials are for one item, in a form that depends
// on the request. So its handler checks them with mayTopic, mayGroup and the like, which read this entry of the API table.
type needs struct {
	beforeLogin  bool // it is served before a login
	noPermission bool // it is served to every admitted client

	topic, group, transaction, cluster access.Operation
	// orCluster is a permission on the cluster that implies those on all topics or groups.
	orCluster access.Operation
}

// allows reports whether the client has a permission, without logging.
func (c *call) allows(right access.Right) bool {
	return right.Operation != "" && (c.guard == nil || c.guard.Allows(c.user, right))
}

// may is allows for a resource that the client has named: a denial is logged, and so is each permission that an anonymous client
// uses.
func (c *call) may(right access.Right) bool {
	if c.guard == nil || right.Operation == "" || right == c.lastAsked { // one log entry for all partitions of a topic
		return c.allows(right)
	}
	c.lastAsked = right
	return c.guard.AuthorizeRequest(c.user, right, kmsg.NameForKey(c.Key())) == nil
}

func (c *call) isAnonymous() bool { return c.user == nil || c.user.Kind == access.Anonymous }

// mayAll reports whether the client has the permission on the cluster that implies the request's on all topics or groups. It is
// false for an anonymous client, so that `cpnode access status` shows the narrower permission.
func (c *call) mayAll() bool { return !c.isAnonymous() && c.allows(c.api.needs.orCluster.Cluster()) }

// mayTopic reports whether the client has the request's permission on a topic. A reserved topic also needs ALTER on the cluster.
func (c *call) mayTopic(name string) bool {
	right := c.api.needs.topic.Topic(name)
	if c.isReserved(right) && !c.may(access.Alter.Cluster()) {
		return false
	}
	return c.mayAll() || c.may(right)
}

// isReserved reports whether a permission would change the topic that the process keeps for itself.
func (c *call) isReserved(right access.Right) bool { return c.guard != nil && c.guard.Reserves(right) }

func (c *call) mayGroup(id string) bool { return c.mayAll() || c.may(c.api.needs.group.Group(id)) }
func (c *call) mayCluster() bool        { return c.may(c.api.needs.cluster.Cluster()) }

func (c *call) mayTransaction(id string) bool {
	return c.may(c.api.needs.transaction.TransactionalID(id))
}

// seesTransaction, seesTopic and seesGroup filter lists.
func (c *call) seesTransaction(id string) bool {
	return c.allows(c.api.needs.transaction.TransactionalID(id))
}

func (c *call) seesTopic(name string) bool {
	return c.mayAll() || c.allows(c.api.needs.topic.Topic(name))
}
func (c *call) seesGroup(id string) bool { return c.mayAll() || c.allows(c.api.needs.group.Group(id)) }

// recordListing makes `cpnode access status` show an anonymous client that only lists resources.
func (c *call) recordListing(right func(name string) access.Right) {
	if c.isAnonymous() {
		c.may(right(ops.Wildcard))
	}
}

// mayCreate reports whether the client may have a topic created by asking for its metadata.
func (c *call) mayCreate(topic string) bool {
	return (!c.isAnonymous() && c.allows(access.Create.Cluster())) || c.may(access.Create.Topic(topic))
}

func (c *call) maySomeTopic() bool {
	return c.guard == nil || c.guard.AllowsSomeTopic(c.user, c.api.needs.topic)
}

// The error codes of denied permissions.
var (
	topicDenied   = kerr.TopicAuthorizationFailed.Code
	groupDenied   = kerr.GroupAuthorizationFailed.Code
	clusterDenied = kerr.ClusterAuthorizationFailed.Code
	// transactionDenied is also the code if transactions are not supported.
	transactionDenied = kerr.TransactionalIDAuthorizationFailed.Code
)

// denialMessage returns the message for the permission that was just denied. It names the resource, so it must not be used for topics
// that were requested by id.
func (c *call) denialMessage() *string {
	return message(fmt.Sprintf("%s lacks the permission %s", c.user.Principal(), c.lastAsked))
}

// authorizeConfig returns zero if the client may see or change the config of a resource.
func (c *call) authorizeConfig(kind kmsg.ConfigResourceType, name string) itemStatus {
	var allowed bool
	var code int16
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		allowed = c.mayTopic(name)
		code = topicDenied
	case kmsg.ConfigResourceTypeGroupConfig:
		allowed = c.mayGroup(name)
		code = groupDenied
	default:
		allowed = c.mayCluster()
		code = clusterDenied
	}
	if allowed {
		return itemStatus{}
	}
	return itemStatus{code, c.denialMessage()}
}

// splitGroups splits groups by whether the client has the request's permission on them.
func (c *call) splitGroups(ids []string) (allowed, denied []string) {
	for _, id := range ids {
		if c.mayGroup(id) {
			allowed = append(allowed, id)
		} else {
			denied = append(denied, id)
		}
	}
	return allowed, denied
}

// operationsOn are those that Kafka knows for a type of resource.
var operationsOn = map[string][]access.Operation{
	ops.ResourceTopic: {
		access.Read, access.Write, access.Create, access.Delete, access.Alter, access.Describe, access.DescribeConfigs, access.AlterConfigs,
	},
	ops.ResourceGroup: {access.Read, access.Delete, access.Describe, access.DescribeConfigs, access.AlterConfigs},
	ops.ResourceCluster: {
		access.Create, access.Alter, access.Describe, access.ClusterAction,
		access.DescribeConfigs, access.AlterConfigs, access.IdempotentWrite,
	},
}

// authorizedOperations returns a bit for each operation that the client may perform on a resource, or 0 if it may not describe it.
func (c *call) authorizedOperations(resourceType, name string) (bits int32) {
	right := access.Right{Operation: access.Describe, ResourceType: resourceType, Name: name}
	if !c.allows(right) {
		return 0
	}
	for _, right.Operation = range operationsOn[resourceType] {
		if c.allows(right) {
			bits |= 1 << aclOperations.number(string(right.Operation))
		}
	}
	return bits
}
