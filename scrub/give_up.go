package scrub

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/txnmarker"
	"github.com/cpnode/cpnode/ops"
)

// Giving up an object (cpnode files give-up) moves the object's rows to a new object. The new object contains the intact record batches,
// and replaces the lost batches with offset gaps like the gaps left by compaction. Offsets, producers and transactions in the state do not
// change. The old object is deleted like any other object without rows.

const (
	// An unmerged row cannot move while preceded by an inline row, whose records are stored in the state. The gatherer's next cycle flushes
	// the inline row to an object, so the move is retried.
	moveAttempts = 30
	movePause    = 500 * time.Millisecond
)

// Mover holds the control plane operations that GiveUp needs in addition to Plane.
type Mover interface {
	LookUpObject(context.Context, *api.LookUpObjectRequest, ...api.Option) (*api.LookUpObjectResponse, error)
	LookUpCopy(context.Context, *api.LookUpCopyRequest, ...api.Option) (*api.LookUpCopyResponse, error)
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	RunWorker(context.Context, *api.RunWorkerRequest, ...api.Option) (*api.RunWorkerResponse, error)
	MoveBatches(context.Context, *ops.MoveBatchesRequest, ...api.Option) (*ops.MoveBatchesResponse, error)
}

// GiveUp discards the lost records of missing or corrupt objects, so that consumers can continue past them.
type GiveUp struct {
	Cluster
	Mover     Mover
	ClusterID string
	// Stranded lists the objects that, according to the cluster status, exist only in another store, such as a replica.
	Stranded []api.StrandedObjects
	// ExpectsCopy means that the command is configured with a mirror copy for repairs. A leader without a copy then cannot confirm that
	// records are lost.
	ExpectsCopy bool
	// Force discards records even if they may be recoverable. See RecoverableError.
	Force bool
}

// Loss is the plan for giving up one object. Unlike a plain Finding, a Loss lists all lost offset ranges.
type Loss struct {
	Finding
	// Compacted lists the affected topics that are compacted. In such a topic, a key may revert to an older value.
	Compacted []string `json:"compacted_topics,omitzero"`
	// Overridden is the reason why the records may still exist, if GiveUp.Force has overridden a RecoverableError.
	Overridden string `json:"overridden,omitzero"`
}

// Plan reads a finding's object again, and returns the records that Run would discard. The result is nil if the object is now intact, or is
// no longer needed.
func (g *GiveUp) Plan(ctx context.Context, f Finding) (*Loss, error) {
	rows, isIntact, err := g.readRows(ctx, &f)
	if err != nil || isIntact {
		return nil, err
	}
	loss := &Loss{Finding: f}
	if g.Force {
		loss.Overridden, _ = g.findRecoverable(ctx, &f) // the result is only a warning, so an error is ignored
	}
	var isCompacted []bool
	for _, row := range rows {
		if r, hasLoss := row.lost(); hasLoss {
			loss.Records = append(loss.Records, r)
			isCompacted = append(isCompacted, row.Compacted)
		}
		if _, err := g.fillHole(ctx, row, f.ObjectKey); err != nil { // a dry run, to fail before the user is asked to confirm
			return nil, err
		}
	}
	err = g.nameTopics(ctx, loss.Records)
	for i, r := range loss.Records {
		if isCompacted[i] && !slices.Contains(loss.Compacted, r.TopicName) {
			loss.Compacted = append(loss.Compacted, r.TopicName)
		}
	}
	return loss, err
}

// readRows downloads an object, checks that the records may be discarded, and returns the readable parts of each row. isIntact is true if
// there is nothing to discard: the object is intact, or is no longer needed.
func (g *GiveUp) readRows(ctx context.Context, f *Finding) (_ []salvaged, isIntact bool, _ error) {
	if !ops.IsBrokerKey(f.ObjectKey) {
		return nil, false, fmt.Errorf("%s was written by another program, so its records cannot be given up", f.ObjectKey)
	}
	var content bytes.Buffer
	problem, err := g.Place.ReadSalvageable(ctx, g.Tables, f.Need(), &content)
	if err != nil || problem == (walk.Problem{}) {
		return nil, true, err
	}
	f.setProblem(problem)
	if err := g.checkIsLost(ctx, f); err != nil {
		return nil, false, err
	}
	rows, err := g.rowsOf(ctx, f.FileID)
	if err != nil {
		return nil, false, err
	}
	// A file without rows is normally no longer needed. Otherwise, the error lists the possible reasons.
	if len(rows) == 0 {
		isNeeded, err := g.needsObject(ctx, f.FileID)
		if isNeeded {
			err = fmt.Errorf("%s has only records of topics that are being purged, or is not indexed yet: try again later", f.ObjectKey)
		}
		return nil, true, err
	}
	left := make([]salvaged, len(rows))
	for i, row := range rows {
		left[i] = salvage(row, content.Bytes())
	}
	return left, false, nil
}

// Run discards the lost records that the plan lists, and no others. Run moves the object's rows to a new object with offset gaps in place
// of the lost records, and retries the rows that cannot move yet. isGivenUp reports whether any row has moved, and is false if the object
// turns out to be intact.
func (g *GiveUp) Run(ctx context.Context, loss *Loss) (isGivenUp bool, _ error) {
	for range moveAttempts {
		rows, isIntact, err := g.readRows(ctx, new(loss.Finding))
		if err != nil || isIntact {
			return isGivenUp, err
		}
		if slices.ContainsFunc(rows, func(row salvaged) bool { return !loss.covers(row) }) {
			return isGivenUp, fmt.Errorf("%s has lost more records meanwhile: run the command again", loss.ObjectKey)
		}
		moved, err := g.move(ctx, loss, rows)
		isGivenUp = isGivenUp || moved > 0
		if err != nil || moved == len(rows) {
			return isGivenUp, err
		}
		// A row cannot move while earlier records are still stored inline in the state. The gatherer flushes the inline records to an
		// object.
		_, _ = g.Mover.RunWorker(ctx, &api.RunWorkerRequest{Worker: "gatherer"}) // on an error, the next regular cycle flushes
		if err := sleep.For(ctx, movePause); err != nil {
			return isGivenUp, err
		}
	}
	return isGivenUp, fmt.Errorf("some records of %s wait for earlier records to be flushed or merged: run the command again later",
		loss.ObjectKey)
}

// covers reports whether the plan, which the operator has confirmed, includes all lost offsets of a row.
func (l *Loss) covers(row salvaged) bool {
	lost, hasLoss := row.lost()
	return !hasLoss || slices.ContainsFunc(l.Records, func(r api.RecordRange) bool {
		isSameLog := r.TopicID == lost.TopicID && r.Partition == lost.Partition
		return isSameLog && r.FirstOffset <= lost.FirstOffset && r.LastOffset >= lost.LastOffset
	})
}

// move uploads a new object with the rows' intact batches and gaps, and asks the control plane to move the rows there. The result is the
// number of moved rows. If no row moved, the state never refers to the new object, which the leader deletes as an orphan.
func (g *GiveUp) move(ctx context.Context, loss *Loss, rows []salvaged) (moved int, _ error) {
	// The key has the form of a broker's merged object (ops.IsBrokerKey), with a random process ID and the sequence number 1.
	var process [8]byte
	_, _ = rand.Read(process[:]) // it never fails
	key := fmt.Sprintf("%s/merged/%013d-%x/%010d", g.ClusterID, time.Now().UnixMilli(), process, 1)
	request := &ops.MoveBatchesRequest{ObjectKey: key, UploaderBrokerID: -1}
	var content []byte
	for _, row := range rows {
		batches, err := g.fillHole(ctx, row, loss.ObjectKey)
		if err != nil {
			return 0, err
		}
		first, last := row.hole()
		// Unmerged also allows the move of a row that was never merged. Lost marks a row whose new bytes omit records.
		request.Batches = append(request.Batches, ops.MoveBatch{
			TopicID: row.TopicID, Partition: row.Partition, FileID: int64(loss.FileID), BaseOffset: row.BaseOffset,
			LastOffset: row.LastOffset, ByteOffset: int64(len(content)), ByteSize: int64(len(batches)), Unmerged: true, Lost: first <= last,
		})
		content = append(content, batches...)
	}
	request.FileSize = int64(len(content))
	if err := g.Place.Put(ctx, key, content); err != nil {
		return 0, err
	}
	response, err := g.Mover.MoveBatches(ctx, request)
	if err != nil {
		return 0, err
	}
	for _, b := range response.Batches {
		if b.Error == ops.None {
			moved++
		}
	}
	return moved, nil
}

// fillHole returns the record batches of a row, with empty batches in place of the unreadable offsets. key is the key of the row's object.
func (g *GiveUp) fillHole(ctx context.Context, row salvaged, key string) ([]byte, error) {
	first, last := row.hole()
	if first > last {
		return row.front.Batches, nil
	}
	// An object from the write path, which a broker uploaded for Produce requests, contains no transaction markers, and no row there spans
	// the start of a leader epoch. Only for other objects does fill need the partition's aborted transactions and leader epochs.
	log := &ops.FoundBatches{}
	if lost, hasLoss := row.lost(); hasLoss && !isFromWritePath(key) {
		var err error
		log, err = g.describeLog(ctx, lost)
		if err != nil {
			return nil, fmt.Errorf("%s: topic %s, partition %d: %w", key, row.TopicID, row.Partition, err)
		}
	}
	return slices.Concat(row.front.Batches, fill(first, last, log), row.back.Batches), nil
}

// isFromWritePath reports whether a key belongs to an object from the write path. Other keys have an extra directory, such as "merged".
func isFromWritePath(key string) bool { return strings.Count(key, "/") == 2 }

// describeLog returns the aborted transactions that overlap the range r, which is within one row, and the partition's leader epochs. The
// replacement for lost records must preserve both. An open transaction before the end of r is an error, because the transaction may still
// abort.
func (g *GiveUp) describeLog(ctx context.Context, r api.RecordRange) (*ops.FoundBatches, error) {
	found, err := g.Mover.FindBatches(ctx, &ops.FindBatchesRequest{
		Requests:      []ops.FindBatches{{TopicID: r.TopicID, Partition: r.Partition, StartingOffset: r.FirstOffset}},
		ReadCommitted: true, MaxBatchesPerPartition: 1,
	})
	if err != nil {
		return nil, err
	}
	switch log := &found.Responses[0]; {
	case log.Error == ops.UnknownTopicOrPartition:
		return nil, errors.New("the topic is in the trash: undelete it, or purge it with cpnode topic delete --now")
	case log.Error != ops.None:
		return nil, fmt.Errorf("%s: run the command again", log.Error)
	case log.LastStableOffset <= r.LastOffset:
		return nil, errors.New("a transaction is open before the lost records: run the command again when it has ended")
	default:
		return log, nil
	}
}

// fill returns record batches that cover the offsets from first to last, and contain no data records.
//
// A consumer skips a producer's records from the start of an aborted transaction until the abort marker. Without the marker, the consumer
// would also skip the producer's later transactions, so fill writes each abort marker again. log supplies the aborted transactions and the
// leader epochs. No batch spans the start of a leader epoch, because a consumer would otherwise infer a log truncation.
func fill(first, last int64, log *ops.FoundBatches) (batches []byte) {
	abortedBy := map[int64]int64{} // maps the offset of an abort marker to the producer ID
	// A cut is an offset at which a new record batch must begin.
	cuts := []int64{last + 1}
	for _, abort := range log.Aborted {
		abortedBy[abort.LastOffset] = abort.ProducerID
		cuts = append(cuts, abort.LastOffset, abort.LastOffset+1)
	}
	for _, epoch := range log.LeaderEpochs {
		cuts = append(cuts, epoch.StartOffset)
	}
	slices.Sort(cuts)
	for _, end := range cuts {
		if end <= first || end > last+1 {
			continue
		}
		if producer, isMarker := abortedBy[first]; isMarker {
			// Write an abort marker (commit is false) with the producer epoch 0.
			batches = append(batches, txnmarker.Encode(producer, 0, false, recordbatch.NoTimestamp)[:]...)
		} else {
			batches = recordbatch.AppendGap(batches, end-first)
		}
		first = end
	}
	return batches
}
