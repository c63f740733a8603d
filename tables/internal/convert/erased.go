package convert

import (
	"context"
	"encoding/json/jsontext"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/erase"
)

// A topic remembers the erasures of its tables while it has the erased records. A round omits those records, so that no snapshot and no
// file gets them again after a table was dropped. In an upsert table, such a record deletes its key's row, as the erasure did.

// erasedRecords holds the remembered erasures that a round must apply.
type erasedRecords []*erasureGroup

// erasureGroup holds the erasures that were requested for one table with the same configs. Their paths refer to the records as those
// configs decode them.
type erasureGroup struct {
	*erase.Records
	// newest is the group's last erasure, which covers the most offsets.
	newest   *ops.RememberedErasure
	decoders *decoders
	shapes   map[[2]datum.Reader]*shape
	arena    datum.Arena
}

// loadErased returns the erasures that cover records which a job's table has not converted.
func loadErased(ctx context.Context, job *Job) (groups erasedRecords, _ error) {
	if !job.Table.RemembersErasures {
		return nil, nil
	}
	response, err := job.Plane.GetTableErasures(ctx, &ops.GetTableErasuresRequest{TableID: job.Table.TableID, Remembered: true})
	if err != nil {
		return nil, err
	}
	for i := range response.Remembered {
		e := &response.Remembered[i]
		// The table's own erasure has not begun, so it will find the rows, and with them the earlier versions in an upsert table.
		if e.TableID == job.Table.TableID && e.Number > job.Base.Erasing {
			continue
		}
		at := slices.IndexFunc(groups, func(g *erasureGroup) bool {
			isSameKind := (g.newest.Number == 0) == (e.Number == 0) // the end offsets ascend only among requests, and among erased keys
			return g.newest.TableID == e.TableID && isSameKind && maps.Equal(g.newest.Config, e.Config)
		})
		if at < 0 {
			at = len(groups)
			groups = append(groups, newErasureGroup(job, e))
		}
		groups[at].newest = e
		groups[at].Add(&e.TableErasure, envelopesOf(job, e)...)
	}
	return groups, nil
}

func newErasureGroup(job *Job, e *ops.RememberedErasure) *erasureGroup {
	table := *job.Table
	table.Config = maps.Clone(e.Config)
	// The earlier subject may no longer exist, and the table must be able to continue without it.
	if topicconfig.TableSubject.Of(job.Table.Config) != "" {
		table.Config[topicconfig.TableSubject.Name] = topicconfig.TableSubject.Of(job.Table.Config)
		table.Config[topicconfig.TableMessage.Name] = topicconfig.TableMessage.Of(job.Table.Config)
	}
	d := newDecoders(&Job{Registry: job.Registry, Table: &table, Schema: job.Schema})
	d.checksValues = false // the earlier table may have decoded the values with any schema
	types := declared.NewTree(topicconfig.TableColumnTypes.Of(e.Config))
	return &erasureGroup{Records: erase.NewRecords(e.TableID, types, job.Schema), decoders: d, shapes: map[[2]datum.Reader]*shape{}}
}

// envelopesOf returns the fields of a Debezium event in which an erasure's paths apply too. The columns of an upsert table are the
// fields of after, and an append table would also show the erased row in before.
func envelopesOf(job *Job, e *ops.RememberedErasure) []string {
	switch {
	case topicconfig.TableMode.Of(e.Config) != topicconfig.ModeUpsert:
		return nil
	case job.Schema.IsKeyed:
		return []string{"after"}
	}
	return []string{"after", "before"}
}

// has reports whether a record was erased.
func (groups erasedRecords) has(ctx context.Context, partition int32, timestampMs int64, record *recordbatch.Entry) (bool, error) {
	for _, g := range groups {
		if ends := g.newest.Ends; int(partition) >= len(ends) || record.Offset >= ends[partition] {
			continue
		}
		r := row{timestampMs: timestampMs, partition: partition, offset: record.Offset, key: record.Key, headers: record.Headers}
		if g.IsByColumn() {
			r.value = record.Value
		}
		if isErased, err := g.matches(ctx, &r); isErased || err != nil {
			return isErased, err
		}
	}
	return false, nil
}

// matches decodes a row whose shape is not set yet, and searches it.
func (g *erasureGroup) matches(ctx context.Context, r *row) (bool, error) {
	key, err := g.decoders.ofKey(ctx, r.key, r.headers)
	if err != nil {
		return false, err
	}
	value, err := g.decoders.ofValue(ctx, r.value, r.headers)
	if err != nil {
		return false, err
	}
	if value.reader == observed { // Match searches plain JSON as text
		value.reader = nil
		if jsontext.Value(r.value).Kind() != '{' { // any other value is stored in the column value
			value.reader = plainText
		}
	}
	readers := [2]datum.Reader{key.reader, value.reader}
	if g.shapes[readers] == nil {
		if len(g.shapes) >= maxLookups {
			return false, errFull
		}
		g.shapes[readers] = newShape(columns.New(), key.reader, value.reader)
	}
	r.shape = g.shapes[readers]
	r.keyFrom = int32(key.from)
	r.valueFrom = int32(value.from)
	r.schemaID = int32(value.schemaID)
	g.arena.Reset()
	decoded := r.decode(&g.arena)
	decoded.value.Items[columns.Kafka].Items[columns.RawValue] = nullable(r.value)
	return g.Match(r.shape.typ, &decoded.value, r.value), nil
}
