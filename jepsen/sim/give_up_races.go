package sim

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// newestLosses is how many objects are given up right after their commit.
	newestLosses = 3
	// maxDisturbedMoves bounds the moves of a seed that are delayed, or made to fail, because each takes simulated time.
	maxDisturbedMoves = 4
	// maxMoveDelay lets the merger, the compactor and retention run between the command's look at the rows and its move.
	maxMoveDelay = 4 * quickly
)

// giveUpNewest loses the newest object, and gives it up immediately. Its rows are then unmerged, and often behind inline rows that
// are not gathered yet, so that move-batches rejects them.
func (o *operator) giveUpNewest(ctx context.Context) {
	mayLose := o.clients.MayLose(ctx)
	files := o.uploadedFiles(ctx)
	slices.SortFunc(files, func(a, b ops.FileInfo) int { return cmp.Compare(b.FileID, a.FileID) })
	for _, f := range files {
		rows := must.Get(o.plane.FindBatchesInFile(ctx, &ops.FindBatchesInFileRequest{FileID: f.FileID})).Batches
		// The rows of a gathered object arrive in several log entries, and a victim must know all of its records.
		if o.victims[f.ObjectKey] != nil || !mayLose(rows) || bytesOf(rows) < f.Size {
			continue
		}
		if victim := spoil.OpenDataObject(ctx, o.bucket.Objects(), f.ObjectKey, rows); victim != nil {
			victim.Corrupt(ctx, o.random)
			o.victims[victim.Key] = victim
			o.say("%s is %s", victim.Key, victim.How)
			within(ctx, settleWithin, "lost records cannot be given up", func() { o.giveUpAll(ctx, []string{victim.Key}) })
			return
		}
	}
}

func bytesOf(rows []ops.BatchInFile) (total int64) {
	for _, row := range rows {
		total += row.ByteSize
	}
	return total
}

// racingMover is the control plane of the command. It makes some moves lose a race, and records which rows have moved.
type racingMover struct {
	scrub.Mover
	operator *operator
	moved    []ops.MoveBatch
}

// MoveBatches implements scrub.Mover.
func (m *racingMover) MoveBatches(ctx context.Context, r *ops.MoveBatchesRequest, options ...api.Option) (*ops.MoveBatchesResponse, error) {
	o := m.operator
	sent := *r
	sent.Batches = slices.Clone(r.Batches)
	if o.disturbedMoves < maxDisturbedMoves && o.random.IntN(3) == 0 {
		o.disturbedMoves++
		m.disturb(ctx, &sent)
	}
	response, err := m.Mover.MoveBatches(ctx, &sent, options...)
	if err != nil {
		return nil, err
	}
	for i, b := range r.Batches {
		switch {
		case response.Batches[i].Error == ops.None:
			m.moved = append(m.moved, b)
		case sent.Batches[i] != b:
			o.reach(moveRejected)
		case slices.ContainsFunc(o.rowsOf(ctx, b.FileID), func(row ops.BatchInFile) bool { return isRowOf(row, b) }):
			o.reach(moveBehindInline)
		default:
			o.reach(moveOvertaken)
		}
	}
	return response, nil
}

// disturb delays a request, or makes the state reject one of its rows. The error is the same as for a row behind an inline one, and the
// row likewise stays in the lost object.
func (m *racingMover) disturb(ctx context.Context, r *ops.MoveBatchesRequest) {
	random := m.operator.random
	if random.IntN(2) == 0 {
		must.Sleep(ctx, time.Duration(random.Int64N(int64(maxMoveDelay))))
		return
	}
	const unknownFileID = 1 << 40
	r.Batches[random.IntN(len(r.Batches))].FileID = unknownFileID
}

func isRowOf(row ops.BatchInFile, b ops.MoveBatch) bool {
	return row.TopicID == b.TopicID && row.Partition == b.Partition && row.LastOffset == b.LastOffset
}

func (o *operator) rowsOf(ctx context.Context, fileID int64) []ops.BatchInFile {
	return must.Get(o.plane.FindBatchesInFile(ctx, &ops.FindBatchesInFileRequest{FileID: fileID})).Batches
}

// checkGivenUp follows a run that has reported success. An operator does not run the command again, so no row may be left in the object.
func (o *operator) checkGivenUp(ctx context.Context, loss *scrub.Loss, moved []ops.MoveBatch) {
	if rows := o.rowsOf(ctx, int64(loss.FileID)); len(rows) > 0 {
		o.fail("give-up reports success, but rows still point to the lost object: %s has %+v", loss.ObjectKey, rows)
	}
	// A worker that has read the object before its corruption may still save a row, so only the moved rows must have lost their records.
	for _, r := range loss.Records {
		for _, b := range moved {
			if b.TopicID == r.TopicID && b.Partition == r.Partition && b.BaseOffset <= r.FirstOffset && r.LastOffset <= b.LastOffset {
				o.reported = append(o.reported, r)
			}
		}
	}
}

// checkNothingLeft follows any run that has returned no error for an object, even one that has found nothing to give up.
func (o *operator) checkNothingLeft(ctx context.Context, key string) {
	survey, _ := o.command(o.bucket.NewPath().NewClient(nil))
	survey.ReadsAll = true
	survey.Keys = []string{key}
	findings, _ := survey.RunOnObjects(ctx) // it fails for a key that the state no longer has
	for _, f := range findings {
		if len(f.Records) > 0 {
			o.fail("give-up reports success, but records are still unreadable: %v, in %s", f.Records, key)
		}
	}
}
