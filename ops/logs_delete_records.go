package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// DeleteRecordsRequest advances the log start offset to `offset` (-1 means the high watermark) and removes the batches
// below it. A batch that spans the offset is kept in full. An offset at or below the log start offset changes nothing. A
// lower remote log start offset is advanced too.
type DeleteRecordsRequest struct {
	Requests []DeleteRecords `json:"requests"`
}

// DeleteRecords is the part of the request for one partition.
type DeleteRecords struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Offset    int64         `json:"offset" doc:"First offset to keep; -1 = the high watermark."`

	FollowsSource bool `json:"follows_source,omitzero" default:"false" doc:"The offset is the log start offset at the source of this copy."`
}

// DeleteRecordsResponse has one result for each partition, in request order.
type DeleteRecordsResponse struct {
	Responses []DeletedRecords `json:"responses"`
}

// DeletedRecords is the result for one partition. LogStartOffset is -1 after an error.
type DeletedRecords struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	LogStartOffset int64         `json:"log_start_offset"`
}

// Validate checks the size of the request against the limits.
func (r *DeleteRecordsRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Begin returns steps whose entries each touch at most s.DeleteRecordsRows logs and batches. The items are cloned because Took
// modifies them.
func (r *DeleteRecordsRequest) Begin(s Settings) Steps {
	return &deleteRecordsSteps{items: slices.Clone(r.Requests), rows: s.DeleteRecordsRows}
}

// deleteRecordsSteps is the Steps of delete-records. Items share entries, and an item with many batches spans several.
type deleteRecordsSteps struct {
	items   []DeleteRecords // those that have no result yet
	rows    int64
	results []DeletedRecords
}

// Next skips the leading items that change nothing, and returns a command that starts with the first one that does.
func (s *deleteRecordsSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	for len(s.items) > 0 {
		d, err := decideDeleteRecords(tx, &s.items[0])
		if err != nil {
			return nil, err
		}
		if d.advances {
			n := min(int64(len(s.items)), s.rows)
			return &deleteRecords{items: s.items[:n], rows: s.rows}, nil
		}
		s.results = append(s.results, d.result)
		s.items = s.items[1:]
	}
	return nil, nil
}

// Took records the results of the items that an entry has finished, and keeps the others for the next entry.
func (s *deleteRecordsSteps) Took(result any) bool {
	r := result.(deleteRecordsResult)
	s.items = s.items[len(r.results):]
	s.results = append(s.results, r.results...)
	// Continue with the resolved offset. Otherwise -1 would mean a new high watermark in each entry, and would delete records
	// that were produced after the request began.
	if r.unfinished {
		s.items[0].Offset = r.target
	}
	return len(s.items) == 0
}

func (s *deleteRecordsSteps) Answer() any {
	return &DeleteRecordsResponse{Responses: orEmpty(s.results)}
}

// deleteRecords is the log command of delete-records.
type deleteRecords struct {
	items []DeleteRecords
	rows  int64 // logs and batches that the entry may touch
}

// deleteRecordsResult is the result of one deleteRecords entry.
type deleteRecordsResult struct {
	results    []DeletedRecords // of the items that the entry has finished
	unfinished bool             // the next item has batches left to remove
	target     int64            // that item's offset, with -1 resolved to the high watermark
}

func (*deleteRecords) Op() string { return "delete-records" }

func (c *deleteRecords) fields() []any { return []any{&c.items, &c.rows} }

// Apply processes items until the entry's budget is spent. Each log and each removed batch costs one row. The first item always
// makes progress, however small the budget is.
func (c *deleteRecords) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	var result deleteRecordsResult
	rowsLeft := c.rows
	for i := range c.items {
		if i > 0 && rowsLeft <= 0 {
			break
		}
		d, err := decideDeleteRecords(&tx.ReadTx, &c.items[i])
		if err != nil {
			return nil, err
		}
		removed, finished, err := d.apply(tx, nowMs, max(1, rowsLeft-1))
		if err != nil {
			return nil, err
		}
		if !finished {
			result.unfinished = true
			result.target = d.target
			break
		}
		rowsLeft -= 1 + removed
		result.results = append(result.results, d.result)
	}
	return result, nil
}

// recordsDecision is the effect that one item of delete-records would have.
type recordsDecision struct {
	result   DeletedRecords
	advances bool // the log start offset or the remote log start offset advances
	key      store.LogKey
	log      store.Log // the log's row; valid if advances is set
	target   int64     // the new log start offset; valid if advances is set
}

// decideDeleteRecords checks one item against its log, without writing. It returns the item's result, the offset below which records
// are to be deleted (the high watermark for -1), and whether that advances a log start offset.
func decideDeleteRecords(tx *store.ReadTx, r *DeleteRecords) (recordsDecision, error) {
	d := recordsDecision{
		result: DeletedRecords{r.TopicID, r.Partition, UnknownTopicOrPartition, -1},
		key:    store.LogKey{Topic: r.TopicID, Partition: r.Partition}, target: r.Offset,
	}
	l, ok, err := tieredLog(tx, d.key)
	if err != nil || !ok {
		return d, err
	}
	allowed := acceptsWrites
	highest := l.HighWatermark
	// In a migration, retention in the source cluster may have deleted records that were not copied here yet, so the offset may lie
	// beyond the high watermark.
	if r.FollowsSource {
		allowed = followsSource
		highest = maxCopiedOffset
	}
	if ok, err := allowed(tx, d.key, &l); err != nil || !ok {
		d.result.Error = InvalidRequest
		return d, err
	}
	if d.target == -1 {
		d.target = l.HighWatermark
	}
	if d.target < 0 || d.target > highest {
		d.result.Error = OffsetOutOfRange
		return d, nil
	}
	d.result.Error = None
	d.result.LogStartOffset = max(l.LogStartOffset, d.target)
	// Find out whether the remote log start offset would advance, but keep its old value: apply advances it entry by entry,
	// together with the log start offset.
	remote := l.RemoteLogStartOffset
	advanceRemoteStart(tx, &l, d.target)
	d.advances = d.target > l.LogStartOffset || l.RemoteLogStartOffset != remote
	l.RemoteLogStartOffset = remote
	d.log = l
	return d, nil
}

// apply removes at most limit batches that lie wholly below the target, and advances the log start offset. If such batches
// remain, finished is false, and the log starts at the first of them until the next entry.
func (d *recordsDecision) apply(tx *store.WriteTx, nowMs, limit int64) (removed int64, finished bool, err error) {
	if !d.advances {
		return 0, true, nil
	}
	below := func(b *store.Batch) bool { return b.LastOffset < d.target }
	t, err := tx.TrimBatches(&d.log, nowMs, limit, below)
	if err != nil {
		return 0, false, err
	}
	first, ok, err := firstBatch(&tx.ReadTx, &d.log)
	if err != nil {
		return 0, false, err
	}
	finished = !ok || !below(&first)
	start := d.target
	if !finished {
		start = first.BaseOffset
	}
	// The new start lies inside the first batch. The batch stays, but its object now holds deleted records.
	if ok && start > max(first.BaseOffset, d.log.LogStartOffset) {
		if err := tx.NoteDeletedRecords(&first, nowMs); err != nil {
			return 0, false, err
		}
	}
	// Only a copy that follows its source can get a start beyond its end.
	if start > d.log.HighWatermark {
		if err := skipTo(tx, &d.log, start); err != nil {
			return 0, false, err
		}
	}
	d.log.LogStartOffset = max(d.log.LogStartOffset, start)
	advanceRemoteStart(&tx.ReadTx, &d.log, start)
	return t.Batches, finished, tx.PutLog(d.key, d.log)
}
