package offsetsfeed

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// A page is the set of rows that replay reads together. The row that crosses a limit still belongs to the page.
const pageBytes, pageRows = 32 << 20, rowsPerRead

// concurrentReads speeds up reading the many small objects at the end of the topic, which have not been merged yet.
const concurrentReads = 16

// row holds consecutive record batches of one partition.
type row struct {
	ops.FoundBatch
	content []byte
}

// replay reads the records that the session has not written itself, and adds the records to the session's contents. The first cycle reads
// the whole topic; later cycles read the records of commits whose outcome was unknown. Progress is kept after a failure. A row is a run of
// consecutive record batches of one partition.
func (s *session) replay(ctx context.Context, topic *feedTopic) error {
	for {
		rows, err := s.nextPage(topic)
		if err != nil || len(rows) == 0 {
			return err
		}
		// The replayed records may have outdated values for any group, so this cycle must compare all groups.
		s.changes.markAllDue()
		if err := s.load(ctx, rows); err != nil {
			return err
		}
		for _, r := range rows {
			if err := s.addRow(r); err != nil {
				return fmt.Errorf("offset %d of partition %d, in %s: %w", r.BaseOffset, r.Partition, r.ObjectKey, err)
			}
		}
	}
}

// nextPage returns the next rows to replay. A row is a run of record batches of one partition, and s.known holds the offsets that were
// already replayed. The page takes a similar amount from each partition that has unread records, because rows that were written at the same
// time are stored in the same object.
func (s *session) nextPage(topic *feedTopic) (rows []*row, _ error) {
	request := ops.FindBatchesRequest{FetchMaxBytes: pageBytes, Inline: true}
	for i, known := range s.known {
		if known.end < topic.partitions[i].end {
			request.Requests = append(request.Requests, ops.FindBatches{TopicID: s.topicID, Partition: int32(i), StartingOffset: known.end})
		}
	}
	behind := len(request.Requests)
	if behind == 0 {
		return nil, nil
	}
	request.MaxBatchesPerPartition = int64(max(1, pageRows/behind))
	for i := range request.Requests {
		request.Requests[i].MaxPartitionFetchBytes = int32(pageBytes / behind)
	}
	err := s.config.State(func(tx *store.ReadTx) error {
		response, err := request.Query(tx, ops.DefaultLimits())
		if err != nil {
			return err
		}
		for _, found := range response.(*ops.FindBatchesResponse).Responses {
			if found.Error != ops.None {
				return ops.Errorf(found.Error, "partition %d has changed while it was read", found.Partition)
			}
			for _, batch := range found.Batches {
				rows = append(rows, &row{FoundBatch: batch, content: []byte(batch.Bytes)})
			}
		}
		return nil
	})
	return rows, err
}

// load downloads the content of each row (a run of record batches) that is not inline. Rows that are adjacent in an object share one
// request.
func (s *session) load(ctx context.Context, rows []*row) error {
	stored := slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return len(r.content) > 0 })
	slices.SortFunc(stored, func(a, b *row) int {
		return cmp.Or(cmp.Compare(a.ObjectKey, b.ObjectKey), cmp.Compare(a.ByteOffset, b.ByteOffset))
	})
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentReads)
	for len(stored) > 0 {
		n := 1
		for n < len(stored) && stored[n].follows(stored[n-1]) {
			n++
		}
		adjacent := stored[:n]
		reads.Go(func() error { return s.loadAdjacent(ctx, adjacent) })
		stored = stored[n:]
	}
	return reads.Wait()
}

func (r *row) follows(before *row) bool {
	return r.ObjectKey == before.ObjectKey && r.ByteOffset == before.ByteOffset+before.ByteSize
}

// loadAdjacent downloads rows (runs of record batches) that are adjacent in one object with a single range request, and sets their content.
// An object that cannot be read is reported to the leader's check for missing or corrupt objects.
func (s *session) loadAdjacent(ctx context.Context, rows []*row) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	first := rows[0]
	last := rows[len(rows)-1]
	content, err := objectstore.GetRange(ctx, s.config.Objects, first.ObjectKey, first.ByteOffset,
		last.ByteOffset+last.ByteSize-first.ByteOffset)
	if err != nil {
		suspect.Of(s.config.Objects).Add(first.ObjectKey)
		return fmt.Errorf("reading %s: %w", first.ObjectKey, err)
	}
	for _, r := range rows {
		r.content = content[r.ByteOffset-first.ByteOffset:][:r.ByteSize]
	}
	return nil
}

// addRow verifies a row (a run of record batches of one partition), and adds the row's records to the session's contents. Records below
// known.end were already replayed and are skipped, because a merge of objects may have combined old and new records in one row.
func (s *session) addRow(r *row) error {
	if err := recordbatch.CheckRow(r.content, r.LastOffset-r.BaseOffset+1); err != nil {
		return err
	}
	known := &s.known[r.Partition]
	var walker recordbatch.Walker
	offset := r.BaseOffset
	for batch, rest, ok := recordbatch.Cut(r.content); ok; batch, rest, ok = recordbatch.Cut(rest) {
		// The batch's offsets come from the row, so set the base offset.
		batch.Place(offset, 0)
		offset += int64(batch.LastDelta()) + 1
		if batch.IsControl() { // a transaction can add a partition of the feed, although it cannot write there
			continue
		}
		if err := walker.Each(batch, known.end, s.addEntry); err != nil {
			return err
		}
	}
	known.end = r.LastOffset + 1
	return nil
}

// addEntry adds one replayed record to the session's contents, unless the key has a format that the feed does not write.
func (s *session) addEntry(e *recordbatch.Entry) (more bool) {
	k, isOurs := decodeKey(e.Key)
	r := record{k, e.Value}
	if r.value == nil && !e.Tombstone { // the value was too large to keep, so treat it as outdated
		r.value = []byte{}
	}
	if isOurs {
		s.contents.add(r)
	}
	return true
}
