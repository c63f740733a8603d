package tables

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// What a run counts.
const (
	comparedRows     = "compared rows"
	checkedSnapshots = "checked snapshots"
	abortedRecords   = "aborted records"
	overtakenBrokers = "overtaken brokers"
	rewrites         = "rewrites"
	erasures         = "erasures"
	searchedFiles    = "files searched for erased rows"
	restores         = "restores"
)

// longPatience allows for a cluster whose clock a fault has left ahead, so that it deletes nothing until that time has come.
const longPatience = 2 * localcluster.Patience

func (s *scenario) describe(ctx context.Context) *ops.DescribeTableResponse {
	return Describe(ctx, s.Control)
}

// Describe returns the table's current version.
func Describe(ctx context.Context, control *api.Client) (t *ops.DescribeTableResponse) {
	must.Retry(ctx, "the table's description", func() {
		t = must.Get(control.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic}))
		must.Hold(t.Error == ops.None, "%s", t.Error)
	})
	return t
}

func offsetsOf(t *ops.DescribeTableResponse) map[int32]int64 {
	offsets := map[int32]int64{}
	for _, p := range t.Partitions {
		offsets[p.Partition] = p.Offset
	}
	return offsets
}

// check waits until the table has all that is acknowledged, and then compares it with the topic.
func (s *scenario) check(ctx context.Context) {
	ends := s.clients.highWatermarks(ctx)
	before := s.describe(ctx)
	must.Retry(ctx, "the table to catch up", func() {
		t := s.describe(ctx)
		must.Hold(t.Version > before.Version && covers(offsetsOf(t), ends), "it is at %v instead of %v. %s", offsetsOf(t), ends, t.Problem)
	})
	var rows []row
	t := s.query(ctx, func(v version) { rows = s.files.rows(ctx, v) })
	if t.Damage != "" {
		s.violations.Add(FalseDamage, "%s", t.Damage)
	}
	s.checkRows(ctx, t, rows)
}

// query passes the current version to read. Its files may be deleted a window after it was current, so a slow attempt is repeated.
func (s *scenario) query(ctx context.Context, read func(version)) (t *ops.DescribeTableResponse) {
	var err error
	must.Retry(ctx, "a query within the window", func() {
		began := time.Now()
		t = s.describe(ctx)
		err = must.Try(func() { read(s.load(ctx, t)) })
		must.Hold(err == nil || time.Since(began) < window, "%w", err)
	})
	s.requireFiles(t, err)
	return t
}

func (s *scenario) load(ctx context.Context, t *ops.DescribeTableResponse) version {
	v := s.files.load(ctx, t.Metadata)
	s.counts[checkedSnapshots] += len(v.Snapshots)
	return v
}

// requireFiles takes the error of reading a version, and ends the run if there is one.
func (s *scenario) requireFiles(t *ops.DescribeTableResponse, err error) {
	if errors.Is(err, objectstore.ErrNotFound) {
		s.violations.Add(FileGone, "version %d: %s", t.Version, err)
	}
	must.Do(err)
}

func (s *scenario) checkRows(ctx context.Context, t *ops.DescribeTableResponse, rows []row) {
	s.clients.consumeTo(ctx, offsetsOf(t))
	expected := expectation{s.clients.consumed, offsetsOf(t), s.values.isUpsert, s.markers, t.Erased}
	expected.compare(rows, s.violations)
	must.Hold(len(s.violations) == 0, "the run ends at its first violation")
	must.Hold(t.Totals.Rows == int64(len(rows)), "the table has %d rows, and its description says %d", len(rows), t.Totals.Rows)
	s.counts[comparedRows] += len(rows)
	s.counts[abortedRecords] += int(s.clients.aborted.Swap(0))
	s.Say("  version %d has %d rows in %d files", t.Version, len(rows), t.Totals.Files)
}

// awaitMerge returns once a pass has replaced data files. Each commit of new rows adds at least one.
func (s *scenario) awaitMerge(ctx context.Context) {
	most := int64(0)
	must.RetryWithin(ctx, longPatience, "a merge of data files", func() {
		count := s.describe(ctx).Totals.Files
		most = max(most, count)
		must.Hold(count < most || s.files.deleted[deletedData] > 0, "the table has %d", count)
	})
}

// awaitDeletion keeps a restore from meeting a cluster that is not deleting files.
func (s *scenario) awaitDeletion(ctx context.Context) {
	s.files.list(ctx)
	before := s.files.deleted[deletedMetadata]
	must.RetryWithin(ctx, longPatience, "files to be deleted", func() {
		s.files.list(ctx)
		must.Hold(s.files.deleted[deletedMetadata] > before, "the folder has %d", len(s.files.listed))
	})
}

// awaitSweep waits until all files are gone that the table does not need now: those that were replaced, and those of stalled brokers
// and of earlier clusters.
func (s *scenario) awaitSweep(ctx context.Context) {
	var garbage paths
	var needs paths
	t := s.query(ctx, func(v version) {
		garbage = maps.Clone(s.files.listed)
		needs = v.needs
	})
	maps.DeleteFunc(garbage, func(path string, _ bool) bool {
		return needs[path] || tablerows.VersionOf(path) > t.Version
	})
	s.awaitGone(ctx, garbage)
	s.Say("  all %d files that version %d does not need were deleted", len(garbage), t.Version)
}

func (s *scenario) awaitGone(ctx context.Context, garbage paths) {
	must.RetryWithin(ctx, longPatience, "the deletion of files that nothing needs", func() {
		for path := range s.files.list(ctx) {
			must.Hold(!garbage[path], "%s is still there", path)
		}
	})
}
