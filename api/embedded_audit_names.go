package api

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// describeResources names the topics and tables that a request changes, since most requests have only their ids.
func (e *Embedded) describeResources(ctx context.Context, req ops.Request) string {
	ids := map[store.TopicID]bool{} // those of tables have the same type
	collectIDs(reflect.ValueOf(req), ids)
	if len(ids) == 0 {
		return ""
	}
	names := resourceNames{}
	_, table := tablePermission(req)
	// After an error, the details of the event still have the ids.
	_, _ = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		if table != nil {
			return names.addTable(tx, table)
		}
		return names.addTopics(tx, ids)
	})
	if created, ok := req.(*ops.CreateTopicsRequest); ok {
		for _, t := range created.Topics {
			names.add(ops.ResourceTopic, t.TopicName)
		}
	}
	return names.String()
}

// describeOutcome is describeResources for the requests whose names are known only afterwards, and empty for the others.
func (e *Embedded) describeOutcome(ctx context.Context, req ops.Request, response any) string {
	switch req.(type) {
	case *ops.UndeleteTopicRequest, *ops.UndeleteTableRequest: // they may come back under another name
		return e.describeResources(ctx, req)
	}
	names := resourceNames{}
	if started, ok := response.(*StartMigrationResponse); ok && started != nil { // its request has patterns
		for _, topic := range started.Topics {
			names.add(ops.ResourceTopic, topic)
		}
	}
	return names.String()
}

// collectIDs adds the ids in a request, at any depth.
func collectIDs(v reflect.Value, ids map[store.TopicID]bool) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Array:
		if v.Type() == reflect.TypeFor[store.TopicID]() && v.CanInterface() {
			ids[v.Interface().(store.TopicID)] = true
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			collectIDs(field, ids)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range v.Len() {
			collectIDs(v.Index(i), ids)
		}
	}
}

// resourceNames is a set of resources in the form of the audit log.
type resourceNames map[string]bool

func (n resourceNames) add(resourceType, name string) {
	if name != "" {
		n[fmt.Sprintf("%s %q", resourceType, name)] = true
	}
}

func (n resourceNames) addTopics(tx *store.ReadTx, ids map[store.TopicID]bool) error {
	for id := range ids {
		topic, _, err := tx.Topic(id)
		if err != nil {
			return err
		}
		n.add(ops.ResourceTopic, topic.Name)
	}
	return nil
}

func (n resourceNames) addTable(tx *store.ReadTx, r *ops.DescribeTableRequest) error {
	_, table, _, err := r.Find(tx)
	n.add("TABLE", table.Name)
	n.add(ops.ResourceTopic, table.TopicName)
	return err
}

func (n resourceNames) String() string { return strings.Join(slices.Sorted(maps.Keys(n)), ", ") }
