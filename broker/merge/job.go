package merge

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
)

const (
	// largeRow is the average size from which rows are not worth copying, except at the last level.
	largeRow = 1 << 20
	// recordBatchMagic is the only format that can be checked.
	recordBatchMagic = 2
)

// run is consecutive rows of a partition that one replaces.
type run struct {
	log   ops.LogRef
	rows  []rewrite.Row
	bytes int64
	// stays: the rows remain in their objects and only rise a level, so that those behind them can be merged.
	inPlace bool
	life    rewrite.LifeClass
	shard   int32 // that reads it at the next level
}

// job is the runs whose rows are in memory at the same time, in the order of partitions and offsets.
type job struct {
	runs  []run
	keys  map[int64]string // of the objects, by file id
	bytes int64            // to copy
	rows  int
}

// selection filters the rows of a listing. Its zero value selects all.
type selection struct {
	wants    func(*ops.PartitionToMerge) bool
	fullRuns bool      // leave a partition's last run while more rows can join it
	deadline time.Time // after which no further job is begun
}

// addJobs cuts a listing into jobs, and reports whether it came to the end.
func (c *cycle) addJobs(ctx context.Context, p *pipeline, r ops.FindBatchesToMergeRequest, s selection) (complete bool, err error) {
	m := c.merger
	next := &job{keys: map[int64]string{}}
	late := false
	err = m.pages(ctx, r, func(page *ops.FindBatchesToMergeResponse) (bool, error) {
		keys := make(map[int64]string, len(page.Files))
		for _, f := range page.Files {
			keys[f.FileID] = f.ObjectKey
		}
		for _, one := range s.runs(page.Partitions, r.Level, c.ring) {
			if !next.hasRoom(&one, m.sizes.window) {
				err := p.add(next)
				if late = !s.deadline.IsZero() && m.worker.Clock.Now().After(s.deadline); err != nil || late {
					return false, err
				}
				next = &job{keys: map[int64]string{}}
			}
			next.add(one, keys)
		}
		return true, nil
	})
	if err != nil || late {
		return false, err
	}
	return true, p.add(next)
}

func (j *job) hasRoom(r *run, window int64) bool {
	return j.rows+len(r.rows) <= rewrite.JobRows && (r.inPlace || j.bytes+r.bytes <= window)
}

func (j *job) add(r run, keys map[int64]string) {
	j.runs = append(j.runs, r)
	j.rows += len(r.rows)
	if r.inPlace {
		return
	}
	j.bytes += r.bytes
	for _, one := range r.rows {
		j.keys[one.FileID] = keys[one.FileID]
	}
}

// runs groups the listed rows of the partitions.
func (s *selection) runs(partitions []ops.PartitionToMerge, level int32, brokers ring) (runs []run) {
	for i := range partitions {
		p := &partitions[i]
		if s.wants != nil && !s.wants(p) {
			continue
		}
		rows := make([]rewrite.Row, len(p.Batches))
		for k := range rows {
			rows[k].BatchToMerge = &p.Batches[k]
		}
		life := rewrite.ClassOf(ops.Lifetime{Ms: p.LifetimeMs, Compacted: p.Compacted})
		shard := int32(0)
		if brokers.ranges > 0 {
			shard = rangeOf(p, int32(len(brokers.nodes))).index
		}
		for len(rows) > 0 {
			r := firstRun(rows)
			r.log = ops.LogRef{TopicID: p.TopicID, Partition: p.Partition}
			r.life = life
			r.shard = shard
			r.inPlace = expiresTooSoon(p) || !r.worthCopying(level)
			rows = rows[len(r.rows):]
			if full := len(rows) > 0 || len(r.rows) == ops.MaxReplaced || r.bytes >= rewrite.RowBytes; full || !s.fullRuns {
				runs = append(runs, r)
			}
		}
	}
	return runs
}

// firstRun takes as many rows as one may replace, and at least one.
func firstRun(rows []rewrite.Row) run {
	n := 1
	bytes := rows[0].ByteSize
	for n < min(len(rows), ops.MaxReplaced) && rows[n].Magic == rows[0].Magic && bytes+rows[n].ByteSize <= rewrite.RowBytes {
		bytes += rows[n].ByteSize
		n++
	}
	return run{rows: rows[:n], bytes: bytes}
}

// worthCopying holds for a single small row too, below the last level: its object can then be
// deleted, and the next level finds it beside its neighbours.
func (r *run) worthCopying(level int32) bool {
	switch {
	case r.rows[0].Magic != recordBatchMagic:
		return false
	case level == 2:
		return len(r.rows) > 1
	}
	return r.bytes/int64(len(r.rows)) < largeRow
}

// splitAtDamage splits a run that was read, so that each damaged row stays where it is, alone.
func (r *run) splitAtDamage() (runs []run) {
	for rows := r.rows; len(rows) > 0; {
		n := slices.IndexFunc(rows, func(one rewrite.Row) bool { return one.Damage != nil })
		part := run{log: r.log, inPlace: r.inPlace || n == 0}
		if n < 0 {
			n = len(rows)
		}
		part.rows = rows[:max(n, 1)]
		rows = rows[max(n, 1):]
		for _, one := range part.rows {
			part.bytes += one.ByteSize
		}
		runs = append(runs, part)
	}
	return runs
}

// extents are the GETs of a job.
func (j *job) extents(capacity int64) []rewrite.Extent {
	rows := make([]*rewrite.Row, 0, j.rows)
	for i := range j.runs {
		for k := 0; !j.runs[i].inPlace && k < len(j.runs[i].rows); k++ {
			rows = append(rows, &j.runs[i].rows[k])
		}
	}
	return rewrite.PlanExtents(rows, j.keys, capacity, rewrite.ExtentBytes)
}
