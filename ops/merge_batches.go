package ops

import (
	"cmp"
	"encoding/hex"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// MergeBatchesRequest commits one object that holds the records of older batches again, each
// run of them as one batch.
type MergeBatchesRequest struct {
	ObjectKey        string       `json:"object_key" doc:"Key of the object in object storage."`
	Format           int64        `json:"format" default:"1" doc:"Layout of the object."`
	UploaderBrokerID int32        `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64        `json:"file_size" doc:"Size of the object in bytes."`
	Batches          []MergeBatch `json:"batches" doc:"The batches of the object, in offset order within each partition."`
	Gathers          bool         `json:"gathers,omitzero" default:"false" doc:"Coalesce a partition's batches that are adjacent in the object, and accept deleted topics too. Requires feature level 6."`
}

// MergeBatch is one batch that replaces Replaced consecutive ones: the oldest of a partition
// that were merged as often as they were.
type MergeBatch struct {
	TopicID      store.TopicID `json:"topic_id"`
	Partition    int32         `json:"partition" min:"0"`
	FirstBatchID int64         `json:"first_batch_id" doc:"The first batch that is replaced, as returned by find-batches."`
	Replaced     int64         `json:"replaced" doc:"How many batches are replaced, at most 256."`
	ByteOffset   int64         `json:"byte_offset" doc:"Where their records begin in the object; -1 = the single batch stays in its current object."`
	ByteSize     int64         `json:"byte_size" doc:"Size of their records, equal to the total size of the batches."`
}

// MaxReplaced is how many batches one can replace: an entry takes them all.
const MaxReplaced = 256

// inPlace stands where a batch stays in its object.
const inPlace = -1

// MergeBatchesResponse answers each batch in the order of the request.
type MergeBatchesResponse struct {
	Batches []MergedBatch `json:"batches"`
	// Replayed: the object key was merged before, this is that answer.
	Replayed bool `json:"replayed"`
}

// MergedBatch is the answer to one batch.
type MergedBatch struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate refuses what would make the request wrong as a whole.
func (r *MergeBatchesRequest) Validate(lim Limits) error {
	if err := cmp.Or(checkNewObjectKey(r.ObjectKey, lim), atMost("batches", len(r.Batches), lim.Batches)); err != nil {
		return err
	}
	for i := range r.Batches {
		b := &r.Batches[i]
		refuse := func(field, format string, args ...any) error {
			return invalid(fmt.Sprintf("batches[%d].%s", i, field), format, args...)
		}
		switch {
		case b.Replaced < 1 || b.Replaced > MaxReplaced:
			return refuse("replaced", "must be 1 to %d", MaxReplaced)
		case b.ByteSize <= 0:
			return refuse("byte_size", "must be > 0")
		case b.ByteOffset < inPlace:
			return refuse("byte_offset", "must be >= 0, or -1 for a batch that stays in its object")
		case b.ByteOffset == inPlace && b.Replaced > 1:
			return refuse("byte_offset", "must be >= 0: only one batch can stay in its object, not %d", b.Replaced)
		}
	}
	return nil
}

// Begin logs entries that replace s.MergeRows batches, or those of one batch.
func (r *MergeBatchesRequest) Begin(s Settings) Steps {
	return &mergeSteps{request: r, rows: s.MergeRows}
}

// mergeSteps goes through the batches in their order. How far it came is in the state, with
// the replay of the file: the same request goes on from there.
type mergeSteps struct {
	request *MergeBatchesRequest
	rows    int64

	digest   string
	outcomes string // of the batches that are answered
	replayed bool
}

func (s *mergeSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	if err := needsLevel(tx, InlineLevel, "gathers", s.request.Gathers); err != nil {
		return nil, err
	}
	if s.digest == "" {
		digest, err := requestDigest(s.request)
		if err != nil {
			return nil, err
		}
		s.digest = hex.EncodeToString(digest[:])
	}
	for len(s.outcomes) < len(s.request.Batches) {
		cmd := s.part()
		file, known, err := cmd.settled(tx)
		if err == nil && known == nil {
			known, err = cmd.refusals(tx, &file)
		}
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
func (s *mergeSteps) part() *mergeBatches {
	left := s.request.Batches[len(s.outcomes):]
	n := 0
	for rows := int64(0); n < len(left) && (n == 0 || rows+left[n].Replaced <= s.rows); n++ {
		rows += left[n].Replaced
	}
	cmd := &mergeBatches{object: *s.request, digest: s.digest, before: s.outcomes}
	cmd.object.Batches = left[:n]
	return cmd
}

// Again needs no look: the entry finds out what can be merged.
func (s *mergeSteps) Again() Command { return s.part() }

func (s *mergeSteps) Took(result any) bool {
	r := result.(mergeResult)
	s.outcomes += r.outcomes[:min(len(r.outcomes), len(s.request.Batches)-len(s.outcomes))]
	s.replayed = s.replayed || r.replayed
	return len(s.outcomes) == len(s.request.Batches)
}

func (s *mergeSteps) Answer() any {
	answer := &MergeBatchesResponse{Batches: make([]MergedBatch, len(s.request.Batches)), Replayed: s.replayed}
	for i := range answer.Batches {
		b := &s.request.Batches[i]
		answer.Batches[i] = MergedBatch{b.TopicID, b.Partition, mergeErrors[s.outcomes[i]]}
	}
	return answer
}

// mergeResult is what became of some batches.
type mergeResult struct {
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
