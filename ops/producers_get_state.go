package ops

import (
	"errors"

	"github.com/cpnode/cpnode/store"
)

// GetProducerStateRequest returns the state of idempotent producers, ordered by producer id: up to five batches each,
// oldest first. `transactions` has the first offset of each open transaction.
type GetProducerStateRequest struct {
	Requests []LogRef `json:"requests"`

	ProducerIDs []int64 `json:"producer_ids,omitzero" default:"[]" doc:"Only their entries, in this order."`
}

// GetProducerStateResponse has one result for each partition, in request order.
type GetProducerStateResponse struct {
	Responses []ProducerStates `json:"responses"`
}

// ProducerStates is the result for one partition. Entries are ordered by producer id, and then oldest batch first.
type ProducerStates struct {
	TopicID   store.TopicID   `json:"topic_id"`
	Partition int32           `json:"partition"`
	Error     Code            `json:"error"`
	Entries   []ProducerState `json:"entries"`

	Transactions []OpenTransaction `json:"transactions,omitzero" doc:"The open transactions that have written to this partition, oldest first."`
}

// OpenTransaction is the first offset of a producer's open transaction in a partition.
type OpenTransaction struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
}

// ProducerState describes one of the recent batches of an idempotent producer, which are kept to detect duplicates.
type ProducerState struct {
	ProducerID        int64 `json:"producer_id" min:"0"`
	ProducerEpoch     int16 `json:"producer_epoch" min:"0"`
	BaseSequence      int32 `json:"base_sequence"`
	LastSequence      int32 `json:"last_sequence"`
	AssignedOffset    int64 `json:"assigned_offset"`
	BatchMaxTimestamp int64 `json:"batch_max_timestamp"`
}

// entry returns the batch in the form in which a producer's row stores it.
func (s ProducerState) entry() store.ProducerEntry {
	return store.ProducerEntry{
		BaseSequence: s.BaseSequence, LastSequence: s.LastSequence,
		AssignedOffset: s.AssignedOffset, BatchMaxTimestamp: s.BatchMaxTimestamp,
	}
}

// Validate checks the size of the request against the limits.
func (r *GetProducerStateRequest) Validate(lim Limits) error {
	if err := atMost("requests", len(r.Requests), lim.Items); err != nil {
		return err
	}
	// Each producer is looked up in each partition.
	return atMost("producer_ids", len(r.ProducerIDs), lim.Items/max(len(r.Requests), 1))
}

// Query returns at most lim.AnswerRows entries over all partitions. It omits the rest without an error.
func (r *GetProducerStateRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	left := lim.AnswerRows
	results, err := mapItems(r.Requests, func(ref *LogRef) (ProducerStates, error) {
		entries := []ProducerState{}
		l, ok, err := tx.LiveLog(ref.key())
		if err != nil || !ok {
			return ProducerStates{ref.TopicID, ref.Partition, UnknownTopicOrPartition, entries, nil}, err
		}
		err = r.visitProducers(tx, l.ID, func(id int64, p *store.Producer) bool {
			for _, e := range p.Recent()[:min(p.Count, left)] {
				entries = append(entries, ProducerState{id, p.Epoch, e.BaseSequence, e.LastSequence, e.AssignedOffset, e.BatchMaxTimestamp})
				left--
			}
			return left > 0
		})
		var open []OpenTransaction
		// An open transaction normally belongs to a producer that is already counted in entries. Only the excess, from copied
		// transactions or a truncated list, is charged to the limit.
		most := len(entries) + left
		err = errors.Join(err, tx.UnstableOffsets(&l, func(id, first int64) bool {
			if len(open) < most {
				open = append(open, OpenTransaction{id, first})
			}
			return len(open) < most
		}))
		left -= max(0, len(open)-len(entries))
		return ProducerStates{ref.TopicID, ref.Partition, None, entries, open}, err
	})
	return &GetProducerStateResponse{Responses: results}, err
}

// visitProducers calls visit for the requested producers of a log, until it returns false.
func (r *GetProducerStateRequest) visitProducers(tx *store.ReadTx, logID uint64, visit func(int64, *store.Producer) bool) error {
	if len(r.ProducerIDs) == 0 {
		return tx.ProducersOfLog(logID, visit)
	}
	for _, id := range r.ProducerIDs {
		producer, found, err := tx.Producer(logID, id)
		if err != nil {
			return err
		}
		if found && !visit(id, &producer) {
			break
		}
	}
	return nil
}
