package convert

import (
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// This file counts the absent records, which never became rows: records before the table's first offsets, records in gaps, and records
// without a key in an upsert table. A gap is a range of offsets that the topic deleted or compacted before the table read them.

// AbsentOf counts the records missing from a job's table: records deleted before the table was created, records without a key in an upsert
// table, and records in gaps. A gap is a range of offsets that the topic deleted or compacted before the table read them. p.Passed is the
// total size of a partition's gaps, and absent.Passed holds the part already counted.
func AbsentOf(job *Job) missed.Absent {
	absent := job.Base.Missed.Absent
	absent.Keyless = job.Table.Totals.Keyless
	// The table has no commit yet.
	if job.Table.Version == 0 {
		absent.Skipped, absent.Beginning = beginningOf(job)
	}
	if !HasNewGaps(job.Table, &absent) {
		return absent
	}
	passed := map[int32]int64{}
	maps.Copy(passed, absent.Passed)
	for _, p := range job.Table.Partitions {
		if p.Passed <= passed[p.Partition] {
			continue
		}
		// GapCompacted is set only for an upsert table, which loses nothing to compaction unless a tombstone has expired.
		if !p.GapCompacted || mayHaveLostTombstones(job, &p) {
			absent.Gaps += p.Passed - passed[p.Partition]
		}
		passed[p.Partition] = p.Passed
	}
	absent.Passed = passed
	return absent
}

// HasNewGaps reports whether the topic has deleted or compacted unread offsets that the table's ledger does not count yet.
func HasNewGaps(t *ops.DescribeTableResponse, absent *missed.Absent) bool {
	return slices.ContainsFunc(t.Partitions, func(p ops.TablePartition) bool { return p.Passed > absent.Passed[p.Partition] })
}

// mayHaveLostTombstones reports whether an upsert table may have missed a tombstone in a partition that was compacted before the table read
// it. Compaction keeps the last record of each key, so the table is correct unless a tombstone expired before the table could read it. A
// tombstone may have expired if the table has been behind for longer than the topic's delete.retention.ms.
func mayHaveLostTombstones(job *Job, p *ops.TablePartition) bool {
	t := job.Table
	// The table has no row that a tombstone could delete, or has already read past the compacted range.
	if t.Totals.Rows == 0 || p.GapTo <= p.Offset {
		return false
	}
	waitingSince := time.UnixMilli(min(p.PendingSince, t.CommittedAt))
	return job.Origin.Time.Sub(waitingSince).Milliseconds() > t.DeleteRetentionMs
}

// beginningOf returns how many offsets the topic had deleted before a table's first commit. For an upsert table, the second result is
// whether rows may be missing as a consequence. The answer is still unknown if the topic was empty when the table was created, because a
// new Debezium snapshot may follow. Compaction never advances a log start offset, so a compacted topic skips nothing.
func beginningOf(job *Job) (skipped int64, _ missed.Beginning) {
	wasEmpty := true
	for _, p := range job.Table.Partitions {
		// p.Passed counts the offsets deleted or compacted after the table was created.
		skipped += max(p.Offset-p.Passed-p.LeaderEpochs.GapOffsets(0, p.Offset), 0)
		hasOnlyLaterRecords := job.Table.CreatedAt != 0 && p.PendingSince >= job.Table.CreatedAt
		wasEmpty = wasEmpty && (p.PendingOffsets() == 0 || hasOnlyLaterRecords)
	}
	switch {
	case skipped == 0 || !job.Schema.IsKeyed:
		return skipped, ""
	case wasEmpty:
		return skipped, missed.BeginningUnknown
	}
	return skipped, missed.BeginningExpired
}

// recordIncomplete updates the ledger after an upsert table's round with the reasons why the table may be incomplete: records without a
// key, offsets deleted before the table was created, truncate events that were not applied, and undecoded keys that look like numbers. rows
// is the table's row count after the round.
func (u *upserts) recordIncomplete(result *Result, rows int64) {
	ledger := &result.Ledger
	ledger.Absent.Keyless += u.keyless
	ledger.Absent.Beginning = u.beginningAfter(ledger.Absent.Beginning)
	// An applied truncate event has removed all earlier rows, and so the earlier problems with source tables.
	if u.truncates {
		ledger.Truncated = missed.Count{}
		ledger.HasUnknownSources = false
	}
	for _, source := range u.sources.unapplied {
		ledger.Truncated.Rows = rows
		ledger.Truncated.Name(source, missed.Truncate)
	}
	if len(u.sources.hasRows) > 0 {
		ledger.Sources = u.sources.hasRows
	}
	hasDecodedKeys := len(u.layout.Schema.Find(decodedKeyPath)) > 0
	ledger.HasNumericKeys = ledger.HasNumericKeys || (u.hasNumericKeys && hasDecodedKeys)
}

const decodedKeyPath = "_kafka.decoded_key"

// beginningAfter updates, after a round, whether the table may be missing rows because the topic had deleted offsets before the table was
// created. The result is "" if the deleted offsets no longer matter: after a truncate event, or once a new Debezium snapshot begins. If the
// topic was empty (BeginningUnknown), any first record other than a Debezium change event counts as the beginning of a snapshot.
func (u *upserts) beginningAfter(before missed.Beginning) missed.Beginning {
	switch {
	case before == "" || len(u.changes) == 0:
		return before
	case u.truncates || slices.ContainsFunc(u.changes, func(c change) bool { return c.beginsSnapshot }):
		return ""
	// opRead marks a row of a Debezium snapshot.
	case before == missed.BeginningUnknown && slices.ContainsFunc(u.changes, func(c change) bool { return c.op == opRead }):
		return ""
	case before == missed.BeginningUnknown && !slices.ContainsFunc(u.changes, func(c change) bool { return c.isDebezium }):
		return ""
	}
	return missed.BeginningExpired
}
