package ops

import (
	"cmp"
	"encoding/hex"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// merge-batches, compact-batches and move-batches each commit a new object whose batches replace older ones. This file calls that
// a swap, and holds what the three have in common: splitting a request into entries, responding to a retry, and creating the
// object's file.
//
// A request may take several entries, and may be interrupted between them. Its progress is therefore stored in the replay of the
// object's file, as the digest of the request and one outcome for each finished item. A retry of the same request gets those
// outcomes again, and continues after them.

// swapProgress is the part of a command that says how far its request has got.
type swapProgress struct {
	digest string // the digest of the whole request, in hexadecimal
	before string // the outcomes of the items before this command's, one byte each
}

// swapCommand is a command that holds consecutive items of a swap request.
type swapCommand interface {
	Command
	// swap returns the command in the form that the shared code executes.
	swap() swap
}

// swap is the common form of the three commands.
type swap struct {
	swapProgress
	object  store.File // only the key, format, uploader and size are set
	batches int        // the number of items in the command
	decide  func(tx *store.ReadTx, f *swapFile, batch int, nowMs int64) (decision[byte], error)
}

// swapFile is the file of a command's object while the command runs. For a new file, ID is 0 until the first batch needs it.
type swapFile struct {
	store.File
	exists bool             // an earlier entry of the request has created the file
	added  int64            // the batch rows that this entry has added
	copies store.NewBatches // what this entry adds to the tracking of live bytes
}

// copiedRange is a range of offsets whose records were copied into the object, and their size there.
type copiedRange struct{ first, last, bytes int64 }

// trackCopy records that the file now holds the records of c. It must be called before the old batches are replaced.
//
// If the range begins below the log start offset, deleted records were copied along. The new file then inherits the time since
// which the old one has had dead bytes, so that copying does not postpone their removal.
func (f *swapFile) trackCopy(tx *store.ReadTx, k store.LogKey, l *store.Log, c copiedRange, nowMs int64) error {
	f.copies.Add(k, c.last, c.bytes)
	if c.first >= l.LogStartOffset || !rulesOf(tx).tracksLiveBytes() {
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

// ensureID returns the file's id, and allocates it on first use.
func (f *swapFile) ensureID(tx *store.WriteTx) uint64 {
	if f.ID == 0 {
		f.ID = tx.NextFileID()
	}
	return f.ID
}

// precheck reads the file of the object key. The result is nil if the command's items are still to be swapped. Otherwise it is
// their stored outcomes, if the request has already got past them, or an *Error for a fenced or conflicting key.
//
// Unlike the check of a commit, it ignores the clock: a fence applies until it is removed, and a stored replay is used whatever
// its age.
func (s swap) precheck(tx *store.ReadTx) (swapFile, any, error) {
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
	replay, ok, err := tx.Replay(f.ID)
	switch {
	case err != nil:
		return file, nil, err
	case !ok || hex.EncodeToString(replay.Digest[:]) != s.digest:
		return file, keyConflict(key), nil
	case len(replay.Outcomes) > len(s.before):
		return file, swapResult{string(replay.Outcomes[len(s.before):]), true}, nil
	}
	return file, nil, nil
}

// resultWithoutEntry returns the command's result if that needs no log entry, and otherwise nil. No entry is needed if precheck
// has a result, or if no item can be swapped and there is no file yet in which to record that.
func (s swap) resultWithoutEntry(tx *store.ReadTx, nowMs int64) (any, error) {
	file, result, err := s.precheck(tx)
	if err != nil || result != nil || file.exists {
		return result, err
	}
	outcomes := make([]byte, s.batches)
	for i := range outcomes {
		c, err := s.decide(tx, &file, i, nowMs)
		if err != nil || c.write != nil {
			return nil, err
		}
		outcomes[i] = c.result
	}
	return swapResult{outcomes: string(outcomes)}, nil
}

// apply decides and writes the items in order, so that each sees the writes of those before it. It then records their outcomes.
func (s swap) apply(tx *store.WriteTx, nowMs int64) (any, error) {
	file, result, err := s.precheck(&tx.ReadTx)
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
	return swapResult{outcomes: string(outcomes)}, s.writeFile(tx, &file, string(outcomes), nowMs)
}

// writeFile creates or extends the file of the object, with the replay from which a retry is resumed. If no batch refers to the
// object, no file is created.
func (s swap) writeFile(tx *store.WriteTx, f *swapFile, outcomes string, nowMs int64) error {
	replay := store.Replay{ClockMs: nowMs, Outcomes: []byte(s.before + outcomes)}
	digest, err := hex.DecodeString(s.digest)
	if err != nil || len(digest) != digestSize {
		return fmt.Errorf("%q is not a request digest", s.digest)
	}
	copy(replay.Digest[:], digest)
	if f.exists {
		if err := tx.ExtendFile(f.ID, f.added, replay); err != nil {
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
	if err := tx.CreateFile(s.object, replay); err != nil {
		return err
	}
	return tx.TrackFile(&s.object, &f.copies)
}

// swapSteps is the Steps of a swap request whose items have the type B. It proposes them in order.
type swapSteps[B any] struct {
	request      any // the whole request, for its digest
	batches      []B
	rowsPerEntry int64                     // batches that one entry may replace, unless it has only one item
	guard        func(*store.ReadTx) error // optional; may reject the request
	weigh        func(*B) int64            // returns the number of batches that an item replaces
	log          func(*B) LogRef           // returns the partition of an item
	command      func([]B, swapProgress) swapCommand
	respond      func(*MergeBatchesResponse) any

	progress swapProgress
	replayed bool // some outcomes came from an earlier attempt
}

// Next returns a command for the next items, after skipping those whose outcomes a read can tell.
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
		cmd := s.nextCommand()
		known, err := cmd.swap().resultWithoutEntry(tx, nowMs)
		if err != nil {
			return nil, err
		}
		if known == nil {
			return cmd, nil
		}
		if rejection, ok := known.(*Error); ok {
			return nil, rejection
		}
		s.Took(known)
	}
	return nil, nil
}

// nextCommand returns a command with as many of the remaining items as fit into one entry, and at least one.
func (s *swapSteps[B]) nextCommand() swapCommand {
	left := s.batches[len(s.progress.before):]
	n := 0
	for rows := int64(0); n < len(left) && (n == 0 || rows+s.weigh(&left[n]) <= s.rowsPerEntry); n++ {
		rows += s.weigh(&left[n])
	}
	return s.command(left[:n], s.progress)
}

// nextWithoutRead returns the next command. No read is needed, because Apply itself finds out which items can be swapped.
func (s *swapSteps[B]) nextWithoutRead() Command { return s.nextCommand() }

// Took appends the outcomes of an entry, or of a replay, to the progress.
func (s *swapSteps[B]) Took(result any) bool {
	r := result.(swapResult)
	done := &s.progress.before
	*done += r.outcomes[:min(len(r.outcomes), len(s.batches)-len(*done))]
	s.replayed = s.replayed || r.replayed
	return len(*done) == len(s.batches)
}

func (s *swapSteps[B]) Answer() any {
	response := &MergeBatchesResponse{Batches: make([]MergedBatch, len(s.batches)), Replayed: s.replayed}
	for i := range response.Batches {
		log := s.log(&s.batches[i])
		response.Batches[i] = MergedBatch{log.TopicID, log.Partition, mergeErrors[s.progress.before[i]]}
	}
	return s.respond(response)
}

// swapResult holds the outcomes of consecutive items.
type swapResult struct {
	outcomes string // one byte for each item
	replayed bool
}

// The outcomes of an item. They are stored in replays, so new values may only be appended.
const (
	mergeDone byte = iota
	mergeNoPartition
	mergeGone // the batches to replace are not, or no longer, where the item expects them
	mergeInvalid
)

// mergeErrors maps each outcome to the error code in the response.
var mergeErrors = [...]Code{None, UnknownTopicOrPartition, OffsetOutOfRange, InvalidRequest}
