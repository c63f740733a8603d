package access

import "github.com/cpnode/cpnode/ops"

// OnTable returns the permission that a client needs for an operation on an Iceberg table. That is the permission on the table's topic,
// unless the table is superseded: the ACLs of the topic's name are then meant for a later topic. Such a table needs the permission on
// its own resource name. An ACL that denies the topic's name still applies, or a wildcard would open the table to the denied client.
func (g *Guard) OnTable(id *Identity, operation Operation, t *ops.TableInfo) Right {
	ofTopic := operation.Topic(t.TopicName)
	if t.Superseded && g.rules().denies(id, ofTopic) {
		return ofTopic
	}
	return operation.Topic(t.ResourceName())
}
