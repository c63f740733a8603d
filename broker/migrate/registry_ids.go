package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

// Each schema registry continues after the highest id in its own copy of the schemas topic. If the two sides gave one id to different
// schemas, records would be decoded with the wrong schema, and no client would see an error.

const (
	// schemaIDGap is how many further ids the source's registry is assumed to give at most.
	schemaIDGap = 1_000_000
	// registryProtocol is the protocol type of the group in which Confluent's registry and Karapace elect their leader.
	registryProtocol = "sr"
)

// leaveSchemaIDsToSource keeps this cluster's registry from giving the ids that the source's registry gives next, or has given in
// records that were not copied.
func (c *Controller) leaveSchemaIDsToSource(ctx context.Context, t *ops.TopicInfo) error {
	if t.TopicName != schemasTopic {
		return nil
	}
	// The registry records the copied ids only every few seconds, and not at all if none is running.
	copied, err := c.latestSchemaID(ctx, t)
	if err != nil {
		return fmt.Errorf("cannot read the latest ids in %s: %w", schemasTopic, err)
	}
	recorded, err := c.plane.RecordSchemaID(ctx, &ops.RecordSchemaIDRequest{ID: copied})
	if err != nil {
		return err
	}
	next := min(int64(recorded.HighestID)+schemaIDGap, math.MaxInt32)
	_, err = c.plane.RecordSchemaID(ctx, &ops.RecordSchemaIDRequest{ID: int32(next)})
	return err
}

// latestSchemaID returns the highest id among the last records of the copy. A registry gives its ids in ascending order, so that is
// close to the highest of all, at a cost that does not depend on their number.
func (c *Controller) latestSchemaID(ctx context.Context, t *ops.TopicInfo) (highest int32, _ error) {
	const tailRecords = 1000
	logs, err := c.logsOf(ctx, t)
	if err != nil || len(logs[t.TopicName]) == 0 {
		return 0, err
	}
	l := logs[t.TopicName][0] // a registry uses only partition 0
	local := records.Local{Plane: c.plane, Objects: read.NewDirect(c.config.Objects), Log: ops.LogRef{TopicID: t.TopicID}}
	cursor := records.NewCursor(local, l.HighWatermark)
	for offset := max(l.LogStartOffset, l.HighWatermark-tailRecords); ; {
		r, err := cursor.Seek(ctx, offset)
		if err != nil || r == nil {
			return highest, err
		}
		var schema struct {
			ID int32 `json:"id"`
		}
		if r.Kind == records.Committed && json.Unmarshal(r.Value(), &schema) == nil {
			highest = max(highest, schema.ID)
		}
		offset = r.Offset + 1
	}
}

// checkRegistryIsStopped rejects the revert of switched schemas while the source's registry runs. The fence must be lifted before the
// schemas can be appended, and in between that registry would give out ids that are already taken here.
func (c *Controller) checkRegistryIsStopped(ctx context.Context, t *ops.TopicInfo) error {
	if t.TopicName != schemasTopic || isUnsealed(t) {
		return nil
	}
	groups, err := c.groups.Read(ctx, []string{t.TopicName})
	if err != nil {
		return fmt.Errorf("cannot read the source's groups: %w", err)
	}
	if registries := runningRegistries(groups); len(registries) > 0 {
		return invalid("a schema registry is running at the source, in group %s, and could reuse ids that this cluster has assigned: "+
			"stop it until the revert is complete", enumerate(registries, ", "))
	}
	return nil
}

// checkRegistryMoves returns a warning if the source runs a registry whose schemas are not coming here. A producer that is pointed at
// this cluster's registry would then get ids that mean other schemas in the copied records.
func (c *Controller) checkRegistryMoves(ctx context.Context, s *selection, groups []groupcopy.Group) ([]string, error) {
	registries := runningRegistries(groups)
	if len(registries) == 0 || s.has(schemasTopic) {
		return nil, nil
	}
	here, err := c.find(ctx, []string{schemasTopic})
	if err != nil {
		return nil, err
	}
	if t := here[schemasTopic]; t != nil && isCopy(t) {
		return nil, nil
	}
	cure := "migrate the topic " + schemasTopic + " before any client uses this cluster's registry"
	if s.all[schemasTopic] == nil {
		cure = "this cluster's registry reads only a topic named " + schemasTopic + ", which the source does not show; " +
			"keep the clients on the old registry, or import its schemas first"
	}
	return []string{fmt.Sprintf("the source runs a schema registry, in group %s: %s", enumerate(registries, ", "), cure)}, nil
}

// runningRegistries returns the names of the groups in which registries have members.
func runningRegistries(groups []groupcopy.Group) (names []string) {
	for _, g := range groups {
		if g.Protocol == registryProtocol && g.Members > 0 {
			names = append(names, safetext.Name(g.ID))
		}
	}
	return names
}
