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

// ExpireProducersResponse has the number of producers that were removed. Next is the cursor for the next request, if the cap or
// the scan limit ended this one early.
type ExpireProducersResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate checks the cursor.
func (r *ExpireProducersRequest) Validate(Limits) error {
	_, err := parseProducerRef(r.After)
	return err
}

// producerRef identifies the state of one producer in one log. The store orders producer states by these two fields.
type producerRef struct {
	LogID      uint64
	ProducerID int64
}

// String formats p as the cursor in a response.
func (p producerRef) String() string { return fmt.Sprintf("%d:%d", p.LogID, p.ProducerID) }

// parseProducerRef parses a cursor. The empty string is the start of the table.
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

// Begin returns steps whose entries each remove at most s.ExpireRows producers.
func (r *ExpireProducersRequest) Begin(s Settings) Steps {
	after, _ := parseProducerRef(r.After) // Validate has rejected an invalid cursor
	return &expireProducersSteps{
		idleBefore: r.IdleBefore, after: after,
		capLeft: capOrUnlimited(r.MaxRows), rowsPerEntry: s.ExpireRows, scanLeft: s.Limits.AnswerRows,
	}
}

// expireProducersSteps scans for idle producers on the leader, outside the log. Its entries name only those that it has found, so
// applying them needs no scan.
type expireProducersSteps struct {
	idleBefore   int64
	after        producerRef // the last producer that was scanned
	stopped      bool        // the scan stopped before the end of the table
	capLeft      int64       // producers that the client's cap still allows to remove
	scanLeft     int         // producers that the request may still scan
	rowsPerEntry int64       // producers that one entry may remove
	response     ExpireProducersResponse
}

// Next scans until it has filled an entry or reached a limit, and returns a command if it found an idle producer.
func (s *expireProducersSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	var idle []producerRef
	var failure error
	limit := min(s.rowsPerEntry, s.capLeft)
	s.stopped = false
	err := tx.Producers(s.after.LogID, s.after.ProducerID, func(logID uint64, id int64, p *store.Producer) bool {
		if s.scanLeft == 0 || int64(len(idle)) >= limit {
			s.stopped = true
			return false
		}
		s.scanLeft--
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

// Took ends the request at the end of the table, or when the client's cap or the scan limit is used up.
func (s *expireProducersSteps) Took(result any) bool {
	removed := result.(int64)
	s.response.Removed += removed
	s.capLeft -= removed
	return !s.stopped || s.capLeft <= 0 || s.scanLeft <= 0
}

func (s *expireProducersSteps) Answer() any {
	if s.stopped {
		s.response.Next = s.after.String()
	}
	return &s.response
}

// producerExpired reports whether a producer has been idle since before idleBefore. A producer whose open transaction includes
// the partition never expires.
func producerExpired(tx *store.ReadTx, ref producerRef, p *store.Producer, idleBefore int64) (bool, error) {
	if p.UpdatedAt >= idleBefore {
		return false, nil
	}
	_, open, err := tx.TransactionLog(ref.ProducerID, ref.LogID)
	return err == nil && !open, err
}

// dropIdleProducers is the log command of expire-producers.
type dropIdleProducers struct {
	idleBefore int64
	producers  []producerRef
}

func (*dropIdleProducers) Op() string { return "expire-producers" }

func (c *dropIdleProducers) fields() []any { return []any{&c.idleBefore, &c.producers} }

// Apply removes the listed producers that are still idle. It checks each again, because it may have committed a batch since the scan.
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
