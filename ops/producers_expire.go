package ops

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// ExpireProducersRequest removes up to `max_rows` producers whose last batch was accepted before `idle_before`, unless they
// have an open transaction. A request scans at most 100,000 producers. `next` is the cursor for the next request, or "" at
// the end.
type ExpireProducersRequest struct {
	IdleBefore int64  `json:"idle_before" doc:"Unix ms; producers whose last batch was accepted before this time are expired."`
	After      string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	MaxRows    int64  `json:"max_rows" min:"0" doc:"Maximum producers to remove; 0 = no limit."`
}

// ExpireProducersResponse counts the producers removed. Next is where to go on
// when the cap, or the bound of what one request looks at, left some unseen.
type ExpireProducersResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate reads the position.
func (r *ExpireProducersRequest) Validate(Limits) error {
	_, err := parseProducerRef(r.After)
	return err
}

// producerRef names one producer state; its order is that of the store.
type producerRef struct {
	LogID      uint64
	ProducerID int64
}

// String is the position in an answer.
func (p producerRef) String() string { return fmt.Sprintf("%d:%d", p.LogID, p.ProducerID) }

func parseProducerRef(s string) (producerRef, error) {
	var p producerRef
	if s == "" {
		return p, nil
	}
	if _, err := fmt.Sscanf(s, "%d:%d", &p.LogID, &p.ProducerID); err != nil || p.String() != s {
		return p, invalid("after", "is not a position returned by a previous response")
	}
	return p, nil
}

// Begin logs entries of s.ExpireRows producers.
func (r *ExpireProducersRequest) Begin(s Settings) Steps {
	after, _ := parseProducerRef(r.After) // Validate refused any other
	return &expireProducersSteps{idleBefore: r.IdleBefore, after: after, left: budget(r.MaxRows), rows: s.ExpireRows, look: s.Limits.AnswerRows}
}

// expireProducersSteps looks for idle producers by reading: entries hold only those.
type expireProducersSteps struct {
	idleBefore int64
	after      producerRef // last one looked at
	unseen     bool        // producers follow it
	left       int64       // of the client's cap
	look       int         // producers that may still be looked at
	rows       int64
	answer     ExpireProducersResponse
}

func (s *expireProducersSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	var idle []producerRef
	var failure error
	limit := min(s.rows, s.left)
	s.unseen = false
	err := tx.Producers(s.after.LogID, s.after.ProducerID, func(logID uint64, id int64, p *store.Producer) bool {
		if s.look == 0 || int64(len(idle)) >= limit {
			s.unseen = true
			return false
		}
		s.look--
		s.after = producerRef{logID, id}
		var expired bool
		if expired, failure = producerExpired(tx, s.after, p, s.idleBefore); expired {
			idle = append(idle, s.after)
		}
		return failure == nil
	})
	if err = errors.Join(err, failure); err != nil || len(idle) == 0 {
		return nil, err
	}
	return &dropIdleProducers{idleBefore: s.idleBefore, producers: idle}, nil
}

func (s *expireProducersSteps) Took(result any) bool {
	removed := result.(int64)
	s.answer.Removed += removed
	s.left -= removed
	return !s.unseen || s.left <= 0 || s.look <= 0
}

func (s *expireProducersSteps) Answer() any {
	if s.unseen {
		s.answer.Next = s.after.String()
	}
	return &s.answer
}

// producerExpired spares a producer whose open transaction has the partition.
func producerExpired(tx *store.ReadTx, ref producerRef, p *store.Producer, idleBefore int64) (bool, error) {
	if p.UpdatedAt >= idleBefore {
		return false, nil
	}
	_, open, err := tx.TransactionLog(ref.ProducerID, ref.LogID)
	return err == nil && !open, err
}

// dropIdleProducers is the logged command.
type dropIdleProducers struct {
	idleBefore int64
	producers  []producerRef
}

func (*dropIdleProducers) Op() string { return "expire-producers" }

func (c *dropIdleProducers) fields() []any { return []any{&c.idleBefore, &c.producers} }

// Apply removes those of the command's producers that are still idle.
func (c *dropIdleProducers) Apply(tx *store.WriteTx, _ int64) (any, error) {
	removed := int64(0)
	err := each(c.producers, func(ref producerRef) error {
		p, ok, err := tx.Producer(ref.LogID, ref.ProducerID)
		if err != nil || !ok {
			return err
		}
		if expired, err := producerExpired(&tx.ReadTx, ref, &p, c.idleBefore); err != nil || !expired {
			return err
		}
		removed++
		return tx.DropProducer(ref.LogID, ref.ProducerID)
	})
	return removed, err
}
