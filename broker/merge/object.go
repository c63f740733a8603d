package merge

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/storeio/mergelayout"
	"github.com/cpnode/cpnode/ops"
)

// object is one request to swap rows, with the bytes that must be stored first, if any.
type object struct {
	request ops.MergeBatchesRequest
	damage  map[int]error // by place in the request: why that row stays
	body    rewrite.Body
	moves   []ops.MoveBatch // of an object for move-batches, whose request has only the key and the size
}

// layOut distributes a job that was read over objects: each lifetime has its own, in which a shard's rows are adjacent.
func (m *Merger) layOut(j *job, maxItems int) (objects []*object) {
	slices.SortStableFunc(j.runs, func(a, b run) int { return cmp.Or(cmp.Compare(a.life, b.life), cmp.Compare(a.shard, b.shard)) })
	var o *object
	room := func(bytes int64) {
		if o == nil || len(o.request.Batches) == maxItems || o.request.FileSize+bytes > m.config.MaxObjectBytes {
			o = &object{
				request: ops.MergeBatchesRequest{ObjectKey: m.swapper.NextKey(), Format: 1, UploaderBrokerID: rewrite.None},
				damage:  map[int]error{},
			}
			objects = append(objects, o)
		}
	}
	for i := range j.runs {
		if i > 0 && j.runs[i].life != j.runs[i-1].life {
			o = nil
		}
		for _, r := range j.runs[i].splitAtDamage() {
			if !r.inPlace {
				room(r.bytes)
				o.addCopy(&r)
				continue
			}
			for _, one := range r.rows {
				room(0)
				o.addInPlace(r.log, one)
			}
		}
	}
	return objects
}

func (o *object) addCopy(r *run) {
	o.request.Batches = append(o.request.Batches, ops.MergeBatch{TopicID: r.log.TopicID, Partition: r.log.Partition,
		FirstBatchID: r.rows[0].BatchID, Replaced: int64(len(r.rows)), ByteOffset: o.request.FileSize, ByteSize: r.bytes})
	for position, one := range mergelayout.Place(o.request.FileSize, r.rows, func(one rewrite.Row) int64 { return one.ByteSize }) {
		o.body.Append(position, one.Content)
	}
	o.request.FileSize += r.bytes
}

func (o *object) append(content []byte) {
	o.body.Append(o.request.FileSize, content)
	o.request.FileSize += int64(len(content))
}

func (o *object) addInPlace(log ops.LogRef, one rewrite.Row) {
	if one.Damage != nil {
		o.damage[len(o.request.Batches)] = fmt.Errorf("topic %s, partition %d: %w", log.TopicID, log.Partition, one.Damage)
	}
	o.request.Batches = append(o.request.Batches, ops.MergeBatch{TopicID: log.TopicID, Partition: log.Partition,
		FirstBatchID: one.BatchID, Replaced: 1, ByteOffset: rewrite.None, ByteSize: one.ByteSize})
}
