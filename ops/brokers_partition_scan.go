package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// A change of a broker goes over all partitions that it has a replica of, which may be
// thousands: the first entry changes the broker's row and sets a durable cursor, and
// each entry takes the partitions of its budget. Whoever leads can go on from there.

// brokerCommand is a command that changes a broker and begins a walk.
type brokerCommand interface {
	Command
	decide(*store.ReadTx) (brokerChange, error)
}

// brokerChange is what such a command comes to on a given state.
type brokerChange struct {
	answer   Code
	epoch    int64        // of the broker, -1 when it is refused
	changes  bool         // else the answer is all
	becomes  store.Broker // when it changes, with the walk that this takes
	newEpoch bool         // becomes gets the next epoch
	notYet   bool         // an earlier walk must end first
}

// walked is the result of one entry.
type walked struct {
	answer  Code
	epoch   int64
	settled bool // the command was carried out or refused; false for a part of a walk
	more    bool // the walk has partitions left
}

// applyBroker carries out the command of a broker and visits at most rows of its
// partitions.
func applyBroker(tx *store.WriteTx, cmd brokerCommand, id int32, rows int64) (any, error) {
	c, err := cmd.decide(&tx.ReadTx)
	if err != nil || c.notYet {
		return walked{}, err
	}
	if !c.changes {
		return walked{answer: c.answer, epoch: c.epoch, settled: true}, nil
	}
	if c.newEpoch {
		c.becomes.Epoch = tx.NextBrokerEpoch()
	}
	more, err := walk(tx, id, c.becomes, rows)
	return walked{c.answer, c.becomes.Epoch, true, more}, err
}

// walk visits at most rows partitions of a broker whose row is b, and writes that.
func walk(tx *store.WriteTx, id int32, b store.Broker, rows int64) (more bool, err error) {
	if err := tx.PutBroker(id, b); err != nil || b.Walk.Kind == store.WalkNone { // elections look at it
		return false, err
	}
	visit := firstRows[store.LogKey]{limit: max(1, rows)}
	err = tx.ReplicasOf(id, b.Walk.Next, func(k store.LogKey, _ bool) bool {
		b.Walk.Next = k // the one beyond the limit is where the next entry begins
		return visit.add(k)
	})
	if err != nil {
		return false, err
	}
	for _, k := range visit.rows {
		if err := visitReplica(tx, id, b.Walk.Kind, k); err != nil {
			return false, err
		}
	}
	if !visit.more {
		b.Walk = store.Walk{}
	}
	return visit.more, tx.PutBroker(id, b)
}

// walkOf is the beginning of a walk, none for a node's broker: a registration may name its id
// from before the node had it, and it is no replica all the same.
func walkOf(b *store.Broker, kind store.WalkKind) store.Walk {
	if b.NodeID != "" {
		return store.Walk{}
	}
	return store.Walk{Kind: kind}
}

// visitReplica brings one partition in line with what became of one of its brokers.
func visitReplica(tx *store.WriteTx, id int32, kind store.WalkKind, k store.LogKey) error {
	p, err := findPartition(&tx.ReadTx, LogRef{k.Topic, k.Partition})
	if err != nil || p.problem != None {
		return err
	}
	r := p.reg
	if r.ISR, err = p.isrAfter(&tx.ReadTx, id, kind); err != nil {
		return err
	}
	if err := elect(&tx.ReadTx, &r); err != nil {
		return err
	}
	if len(r.ISR) == len(p.reg.ISR) && r.Leader == p.reg.Leader {
		return nil
	}
	return p.put(tx, r, false)
}

// isrAfter is the ISR without or with the broker, as the walk wants it. The complete
// prefix of a partition that is not diskless may be with its last member alone, which
// therefore stays, unless its disks are gone.
func (p *partition) isrAfter(tx *store.ReadTx, id int32, kind store.WalkKind) ([]int32, error) {
	others := slices.DeleteFunc(append([]int32{}, p.reg.ISR...), func(member int32) bool { return member == id })
	switch diskless := p.state().Diskless(); {
	case kind == store.WalkUnfence && diskless:
		return only(p.reg.Replicas, append(others, id)), nil
	case kind == store.WalkUnfence:
		return p.reg.ISR, nil
	case kind == store.WalkWipe && !diskless:
		return others, nil
	}
	live, err := liveOf(tx, others)
	if err != nil || len(live) == 0 {
		return p.reg.ISR, err
	}
	return others, nil
}

// walkSteps logs the command, if it changes something, and then what is left of the
// walk.
type walkSteps struct {
	id      int32
	rows    int64
	command brokerCommand // nil once it is settled
	outcome walked
	follow  bool // also goes on with a walk that another request has begun
	respond func(walked) any
}

func (s *walkSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	if s.command == nil {
		return s.advance(tx)
	}
	c, err := s.command.decide(tx)
	switch {
	case err != nil:
		return nil, err
	case c.notYet:
		return s.advance(tx)
	case c.changes:
		return s.command, nil
	}
	s.command = nil
	s.outcome = walked{answer: c.answer, epoch: c.epoch}
	if !s.follow {
		return nil, nil
	}
	return s.advance(tx)
}

// advance is the next part of the broker's walk, nil where it has none.
func (s *walkSteps) advance(tx *store.ReadTx) (Command, error) {
	b, ok, err := tx.Broker(s.id)
	if err != nil || !ok || b.Walk.Kind == store.WalkNone {
		return nil, err
	}
	return &advanceBroker{s.id, s.rows}, nil
}

func (s *walkSteps) Took(result any) bool {
	w := result.(walked)
	if w.settled {
		s.command = nil
		s.outcome = w
	}
	return s.command == nil && !w.more
}

func (s *walkSteps) Answer() any { return s.respond(s.outcome) }

// anyEpoch is for requests that name no broker epoch.
const anyEpoch = -1

// brokerAt is the row of a broker, or why it is not the one with that epoch.
func brokerAt(tx *store.ReadTx, id int32, epoch int64) (store.Broker, Code, error) {
	b, ok, err := tx.Broker(id)
	switch {
	case !ok:
		return b, BrokerIDNotRegistered, err
	case epoch != anyEpoch && epoch != b.Epoch:
		return b, StaleBrokerEpoch, nil
	}
	return b, None, nil
}
