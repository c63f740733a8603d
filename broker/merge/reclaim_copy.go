package merge

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// moveJob is a job in which each run is one row that keeps its place in its partition.
type moveJob struct {
	job
	moves []movedRow
}

// movedRow is what move-batches is told about a row.
type movedRow struct {
	ops.MoveBatch
	*rewrite.Row
	life rewrite.LifeClass
}

// add plans to move a row. If the planned job is full, it runs that first.
func (r *reclaim) add(ctx context.Context, f *ops.FileToReclaim, b *ops.BatchInFile) error {
	window := r.merger.sizes.window
	if b.ByteSize > window {
		r.recordDamage(f.FileID, fmt.Errorf("%q at byte %d: a row of %d bytes is too large to copy", f.ObjectKey, b.ByteOffset, b.ByteSize))
		return nil
	}
	// It has no timestamp type, so that it is not stamped: the row keeps its own.
	source := &ops.BatchToMerge{FileID: f.FileID, ByteOffset: b.ByteOffset, ByteSize: b.ByteSize, Offsets: b.LastOffset - b.BaseOffset + 1}
	one := run{rows: []rewrite.Row{{BatchToMerge: source}}, bytes: b.ByteSize}
	if !r.next.hasRoom(&one, window) {
		if err := r.runPlannedJob(ctx); err != nil {
			return err
		}
	}
	if r.next.keys == nil {
		r.next.keys = map[int64]string{}
	}
	life := ops.Lifetime{Compacted: b.Compacted}
	if b.ExpiresAt != 0 {
		life.Ms = max(b.ExpiresAt-r.now.UnixMilli(), 1)
	}
	r.next.add(one, map[int64]string{f.FileID: f.ObjectKey})
	r.next.moves = append(r.next.moves, movedRow{ops.MoveBatch{TopicID: b.TopicID, Partition: b.Partition, FileID: f.FileID,
		BaseOffset: b.BaseOffset, LastOffset: b.LastOffset, ErasedBelow: b.LogStartOffset, Unmerged: b.Unmerged},
		&one.rows[0], rewrite.ClassOf(life)})
	return nil
}

// runPlannedJob reads the planned rows, writes them into new objects, and commits these.
func (r *reclaim) runPlannedJob(ctx context.Context) error {
	m := r.merger
	j := r.next
	r.next = (moveJob{})
	if len(j.runs) == 0 {
		return nil
	}
	began := m.worker.Clock.Now()
	p := r.newPipeline(ctx, false)
	_, err := p.read(&j.job)
	if _, err = p.finish(err); err != nil {
		return err
	}
	objects := r.layOut(j.moves)
	if err := m.putAll(ctx, objects); err != nil {
		m.discardAll(ctx, objects)
		return err
	}
	for i, o := range objects {
		if err := r.commit(ctx, o); err != nil {
			m.discardAll(ctx, objects[i:])
			return err
		}
	}
	return r.throttle(ctx, j.bytes, began)
}

// layOut gives rows that will expire together an object together, so that they are not copied again.
func (r *reclaim) layOut(rows []movedRow) (objects []*object) {
	m := r.merger
	slices.SortFunc(rows, func(a, b movedRow) int {
		return cmp.Or(cmp.Compare(a.life, b.life), a.log().Compare(b.log()), cmp.Compare(a.BaseOffset, b.BaseOffset))
	})
	var o *object
	var life rewrite.LifeClass
	for _, one := range rows {
		content, err := one.withoutDeleted()
		if err != nil {
			r.recordDamage(one.MoveBatch.FileID, fmt.Errorf("topic %s, partition %d: %w", one.TopicID, one.Partition, err))
			continue
		}
		size := int64(len(content))
		if o == nil || one.life != life || len(o.moves) == r.maxItems || o.request.FileSize+size > m.config.MaxObjectBytes {
			o = &object{request: ops.MergeBatchesRequest{ObjectKey: m.swapper.NextKey()}}
			life = one.life
			objects = append(objects, o)
		}
		one.MoveBatch.ByteOffset = o.request.FileSize
		one.MoveBatch.ByteSize = size
		o.moves = append(o.moves, one.MoveBatch)
		o.append(content)
	}
	return objects
}

func (r *movedRow) log() store.LogKey { return store.LogKey{Topic: r.TopicID, Partition: r.Partition} }

// withoutDeleted is the content of a row that was read, less the records that DeleteRecords has left at its start.
func (r *movedRow) withoutDeleted() ([]byte, error) {
	if r.Damage != nil || r.ErasedBelow <= r.BaseOffset {
		return r.Content, r.Damage
	}
	return recordbatch.EraseBelow(r.Content, r.BaseOffset, r.ErasedBelow)
}

func (r *reclaim) recordDamage(fileID int64, damage error) {
	m := r.merger
	r.deferred[fileID] = deferral{until: r.now.Add(retryDamagedAfter), damaged: true}
	m.metrics.unmovable.Inc()
	m.logLimiter.Say("unmovable", func() {
		m.worker.Logger.Warn("a batch cannot be read, so the dead bytes in its object cannot be "+
			"reclaimed; retrying in an hour", "error", damage)
	})
}

// commit calls move-batches, and deletes the object if every row is rejected.
func (r *reclaim) commit(ctx context.Context, o *object) error {
	m := r.merger
	request := &ops.MoveBatchesRequest{
		ObjectKey: o.request.ObjectKey, UploaderBrokerID: rewrite.None, FileSize: o.request.FileSize, Batches: o.moves,
	}
	var info api.Info
	response, err := rewrite.RetryUnknownOutcome(ctx, m.swapper, func() (*ops.MoveBatchesResponse, error) {
		return r.plane.MoveBatches(ctx, request, api.Observe(&info))
	})
	if err != nil {
		return fmt.Errorf("moving batches: %w", err)
	}
	m.swapIndex.Store(max(m.swapIndex.Load(), info.Index))
	var t Totals
	for _, b := range response.Batches {
		if b.Error == ops.None {
			t.Moved++
			t.MovedBytes = request.FileSize
		}
	}
	if t.Moved == 0 {
		m.swapper.Discard(ctx, request.ObjectKey)
	}
	m.metrics.add(t)
	r.totals.add(t)
	return nil
}
