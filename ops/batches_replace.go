package ops

import (
	"cmp"
	"encoding/hex"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// merge-batches, compact-batches and move-batches commit an object whose batches take the place of older ones. They share
// how a request is cut into entries, how it is answered again, and how the object gets its file.

// swapProgress says how far a request has come.
type swapProgress struct {
	digest string // of the whole request, in hex
	before string // outcomes of the batches before these
}

// swapCommand has some batches of a request, in its order.
type swapCommand interface {
	Command
	swap() swap
}

// swap is what such a command does.
type swap struct {
	swapProgress
	object  store.File // its key, format, uploader and size
	batches int
	decide  func(tx *store.ReadTx, f *swapFile, batch int, nowMs int64) (change[byte], error)
}

// swapFile is the file of a command's object; its ID is 0 before the first batch in it.
type swapFile struct {
	store.File
	exists bool
	added  int64 // batches
	copies store.NewBatches
}

// copied is a range of offsets whose records have come into the object, and their size there.
type copied struct{ first, last, bytes int64 }

// noteCopy is called before the batches of the range are replaced. Deleted records that were copied along are no younger
// for that.
func (f *swapFile) noteCopy(tx *store.ReadTx, k store.LogKey, l *store.Log, c copied, nowMs int64) error {
	f.copies.Add(k, c.last, c.bytes)
	if c.first >= l.LogStartOffset || tx.Meta().FeatureLevel < ReclaimLevel {
		return nil
	}
	first, _, err := firstBatch(tx, l)
	if err != nil {
		return err
	}
	since := nowMs
	u, indexed, err := tx.Usage(first.FileID)
	if indexed {
		since = u.DeadSince()
	}
	if since != 0 {
		f.copies.DeadSince = min(cmp.Or(f.copies.DeadSince, since), since)
	}
	return err
}

func (f *swapFile) id(tx *store.WriteTx) uint64 {
	if f.ID == 0 {
		f.ID = tx.NextFileID()
	}
	return f.ID
}

// settled is the result where the object key is known to have got further, or must not be
// used; nil when these batches are still to be swapped. It goes by no time: a fence holds until
// it is removed, and an answer that was kept is given.
func (s swap) settled(tx *store.ReadTx) (swapFile, any, error) {
	key := s.object.ObjectKey
	f, exists, err := tx.FileByKey(key)
	file := swapFile{File: f, exists: exists}
	if err != nil {
		return file, nil, err
	}
	if !exists {
		_, fenced, err := tx.Fence(key)
		if err == nil && fenced {
			return file, keyFenced(key), nil
		}
		return file, nil, err
	}
	kept, ok, err := tx.Replay(f.ID)
	switch {
	case err != nil:
		return file, nil, err
	case !ok || hex.EncodeToString(kept.Digest[:]) != s.digest:
		return file, Errorf(ObjectKeyConflict, "object_key: %q was committed before, with different content or too long ago", key), nil
	case len(kept.Outcomes) > len(s.before):
		return file, swapResult{string(kept.Outcomes[len(s.before):]), true}, nil
	}
	return file, nil, nil
}

// known is the result that needs no entry, else nil: it is settled, or no batch can be swapped and no file keeps that.
func (s swap) known(tx *store.ReadTx, nowMs int64) (any, error) {
	file, result, err := s.settled(tx)
	if err != nil || result != nil || file.exists {
		return result, err
	}
	outcomes := make([]byte, s.batches)
	for i := range outcomes {
		c, err := s.decide(tx, &file, i, nowMs)
		if err != nil || c.write != nil {
			return nil, err
		}
		outcomes[i] = c.answer
	}
	return swapResult{outcomes: string(outcomes)}, nil
}

// apply swaps batch by batch, each on what the ones before it left.
func (s swap) apply(tx *store.WriteTx, nowMs int64) (any, error) {
	file, result, err := s.settled(&tx.ReadTx)
	if err != nil || result != nil {
		return result, err
	}
	outcomes := make([]byte, s.batches)
	for i := range outcomes {
		c, err := s.decide(&tx.ReadTx, &file, i, nowMs)
		if err == nil {
			outcomes[i], err = c.apply(tx)
		}
		if err != nil {
			return nil, err
		}
	}
	return swapResult{outcomes: string(outcomes)}, s.keep(tx, &file, string(outcomes), nowMs)
}

// keep writes the file of the object, with all that is needed to answer the request again.
func (s swap) keep(tx *store.WriteTx, f *swapFile, outcomes string, nowMs int64) error {
	kept := store.Replay{ClockMs: nowMs, Outcomes: []byte(s.before + outcomes)}
	digest, err := hex.DecodeString(s.digest)
	if err != nil || len(digest) != digestSize {
		return fmt.Errorf("%q is not a request digest", s.digest)
	}
	copy(kept.Digest[:], digest)
	if f.exists {
		if err := tx.ExtendFile(f.ID, f.added, kept); err != nil {
			return err
		}
		return tx.TrackMore(f.ID, &f.copies)
	}
	if f.added == 0 {
		return nil
	}
	s.object.ID = f.ID
	s.object.Reason = store.FileReasonMerge
	s.object.CommittedAt = nowMs
	s.object.BatchCount = f.added
	if err := tx.CreateFile(s.object, kept); err != nil {
		return err
	}
	return tx.TrackFile(&s.object, &f.copies)
}

// swapSteps goes through the batches of a request in their order. How far it came is in the state, with
// the replay of the file: the same request goes on from there.
type swapSteps[B any] struct {
	request any
	batches []B
	rows    int64                     // that an entry replaces, unless it has only one batch
	guard   func(*store.ReadTx) error // may refuse the request; nil for none
	weigh   func(*B) int64
	log     func(*B) LogRef
	command func([]B, swapProgress) swapCommand
	respond func(*MergeBatchesResponse) any

	progress swapProgress
	replayed bool
}

func (s *swapSteps[B]) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if s.guard != nil {
		if err := s.guard(tx); err != nil {
			return nil, err
		}
	}
	if s.progress.digest == "" {
		logged, err := asLogged(s.request)
		if err != nil {
			return nil, err
		}
		digest := digestOf(logged)
		s.progress.digest = hex.EncodeToString(digest[:])
	}
	for len(s.progress.before) < len(s.batches) {
		cmd := s.part()
		known, err := cmd.swap().known(tx, nowMs)
		if err != nil {
			return nil, err
		}
		if known == nil {
			return cmd, nil
		}
		if refused, ok := known.(*Error); ok {
			return nil, refused
		}
		s.Took(known)
	}
	return nil, nil
}

// part is the command for the batches that come next.
func (s *swapSteps[B]) part() swapCommand {
	left := s.batches[len(s.progress.before):]
	n := 0
	for rows := int64(0); n < len(left) && (n == 0 || rows+s.weigh(&left[n]) <= s.rows); n++ {
		rows += s.weigh(&left[n])
	}
	return s.command(left[:n], s.progress)
}

// Again needs no look: the entry finds out what can be swapped.
func (s *swapSteps[B]) Again() Command { return s.part() }

func (s *swapSteps[B]) Took(result any) bool {
	r := result.(swapResult)
	done := &s.progress.before
	*done += r.outcomes[:min(len(r.outcomes), len(s.batches)-len(*done))]
	s.replayed = s.replayed || r.replayed
	return len(*done) == len(s.batches)
}

func (s *swapSteps[B]) Answer() any {
	answer := &MergeBatchesResponse{Batches: make([]MergedBatch, len(s.batches)), Replayed: s.replayed}
	for i := range answer.Batches {
		log := s.log(&s.batches[i])
		answer.Batches[i] = MergedBatch{log.TopicID, log.Partition, mergeErrors[s.progress.before[i]]}
	}
	return s.respond(answer)
}

// swapResult is what became of some batches.
type swapResult struct {
	outcomes string // one code a batch
	replayed bool
}

// Outcomes of a batch as kept for a replay. Codes on disk are append-only.
const (
	mergeDone byte = iota
	mergeNoPartition
	mergeGone // what it replaces is not the oldest any more, or not yet
	mergeInvalid
)

var mergeErrors = [...]Code{None, UnknownTopicOrPartition, OffsetOutOfRange, InvalidRequest}
