package broker

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// Guarded is what a ControlPlane also has if clients log in and are held to their rights. Without it every client
// may do everything.
type Guarded interface{ Guard() *access.Guard }

// needs is what a request asks of its client, as in Apache Kafka. Most refusals are for one item, in a shape of the
// request's own. So its handler asks, by mayTopic, mayGroup and the like, and these go by the table.
type needs struct {
	nothing bool // it is answered before a login
	noRight bool // it is answered to whoever was let in

	topic, group, transaction, cluster access.Operation
	// orCluster is a right on the cluster that stands for those on all topics or groups.
	orCluster access.Operation
}

// allows says whether the client has a right, and leaves no trace.
func (c *call) allows(right access.Right) bool {
	return right.Operation != "" && (c.guard == nil || c.guard.Allows(c.user, right))
}

// may is allows for what the client asked for: a refusal is logged, and so is what an anonymous client uses.
func (c *call) may(right access.Right) bool {
	if c.guard == nil || right.Operation == "" || right == c.lastAsked { // one trace for all partitions of a topic
		return c.allows(right)
	}
	c.lastAsked = right
	return c.guard.Authorize(c.user, right) == nil
}

func (c *call) anonymous() bool { return c.user == nil || c.user.Kind == access.Anonymous }

// mayAll is false for an anonymous client, so that the narrower right is the one that access status shows.
func (c *call) mayAll() bool { return !c.anonymous() && c.allows(c.needs.orCluster.Cluster()) }

func (c *call) mayTopic(name string) bool { return c.mayAll() || c.may(c.needs.topic.Topic(name)) }
func (c *call) mayGroup(id string) bool   { return c.mayAll() || c.may(c.needs.group.Group(id)) }
func (c *call) mayCluster() bool          { return c.may(c.needs.cluster.Cluster()) }

func (c *call) mayTransaction(id string) bool { return c.may(c.needs.transaction.TransactionalID(id)) }

// seesTransaction, seesTopic and seesGroup filter lists.
func (c *call) seesTransaction(id string) bool {
	return c.allows(c.needs.transaction.TransactionalID(id))
}

func (c *call) seesTopic(name string) bool { return c.mayAll() || c.allows(c.needs.topic.Topic(name)) }
func (c *call) seesGroup(id string) bool   { return c.mayAll() || c.allows(c.needs.group.Group(id)) }

// lists has access status show an anonymous client that does nothing but list.
func (c *call) lists(right func(name string) access.Right) {
	if c.anonymous() {
		c.may(right(ops.Wildcard))
	}
}

// mayCreate is for a topic that is made because a client asks for its metadata.
func (c *call) mayCreate(topic string) bool {
	return !c.anonymous() && c.allows(access.Create.Cluster()) || c.may(access.Create.Topic(topic))
}

func (c *call) maySomeTopic() bool {
	return c.guard == nil || c.guard.AllowsSomeTopic(c.user, c.needs.topic)
}

// The codes of refusals.
var (
	topicRefused   = kerr.TopicAuthorizationFailed.Code
	groupRefused   = kerr.GroupAuthorizationFailed.Code
	clusterRefused = kerr.ClusterAuthorizationFailed.Code
	// transactionRefused is also the answer where transactions are not supported.
	transactionRefused = kerr.TransactionalIDAuthorizationFailed.Code
)

// lacks says which right was just refused. It names the resource, so it is not for topics that were asked for by id.
func (c *call) lacks() *string {
	return message(fmt.Sprintf("%s lacks the permission %s", c.user.Principal(), c.lastAsked))
}

// configRefusal is zero where the client may see or change the config of a resource.
func (c *call) configRefusal(kind kmsg.ConfigResourceType, name string) verdict {
	var allowed bool
	var code int16
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		allowed, code = c.mayTopic(name), topicRefused
	case kmsg.ConfigResourceTypeGroupConfig:
		allowed, code = c.mayGroup(name), groupRefused
	default:
		allowed, code = c.mayCluster(), clusterRefused
	}
	if allowed {
		return verdict{}
	}
	return verdict{code, c.lacks()}
}

// splitGroups tells the groups that the client may ask for from the others.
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

// operations has a bit for each thing that the client may do with a resource; none unless it may describe it.
func (c *call) operations(resourceType, name string) (bits int32) {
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

// The audit lines of one user and kind of request are limited too, but far above what an administrator needs.
const auditBurst, auditInterval = 2000, time.Second

// audit leaves a line about one item of an administrative request. A refusal has its own, of which there are fewer.
func (c *call) audit(code int16, format string, args ...any) {
	if c.guard == nil || code == topicRefused || code == groupRefused || code == clusterRefused {
		return
	}
	outcome, verb := "OK", kmsg.NameForKey(c.Key())
	if code != 0 {
		outcome = kerr.TypedErrorForCode(code).Message
	}
	ok, suppressed := c.conn.broker.audits.Allow(c.user.Principal() + " " + verb + " " + outcome)
	if !ok {
		return
	}
	if suppressed > 0 {
		outcome += fmt.Sprintf(" (%d similar messages suppressed)", suppressed)
	}
	c.guard.Audit(c.user, verb, fmt.Sprintf(format, args...), outcome)
}
