package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// When a broker is fenced or unfenced, or has lost its disks, the ISR and leader of every partition with a replica on it must be
// updated. There may be thousands, which is too many for one entry. So the first entry changes the broker's row and starts a walk
// over its partitions, and each entry visits a bounded number of them. The walk's cursor is stored in the broker's row, so a new
// leader can finish it (AdvanceBroker).
//
// A broker has at most one walk, of one of these kinds:
//
//	WalkFence    removes it from each ISR that has another live member
//	WalkUnfence  adds it to the ISR of each diskless partition
//	WalkWipe     like WalkFence, but always removes it from the ISR of a partition that needs local data
//
// A new walk replaces an unfinished one, except that unfencing waits for a WalkWipe to end. Elections read the fenced mark in the
// broker's row, so a fenced broker cannot be elected even for partitions that its walk has not reached yet.

// brokerCommand is a command that changes a broker's row, and may start a walk.
type brokerCommand interface {
	Command
	decide(*store.ReadTx) (brokerDecision, error)
}

// brokerDecision is the effect that a brokerCommand would have on a given state.
type brokerDecision struct {
	code     Code
	epoch    int64        // the broker's epoch if nothing changes; -1 if the command is rejected
	changes  bool         // the broker's row must be written
	newRow   store.Broker // the new row, including the walk to run; valid if changes is set
	newEpoch bool         // the new row gets the next broker epoch
	mustWait bool         // an earlier walk must end before the command can run
}

// walkResult is the result of one entry that changes a broker or continues its walk.
type walkResult struct {
	code        Code
	epoch       int64
	commandDone bool // the brokerCommand was executed or rejected; false for advanceBroker
	unchanged   bool // the brokerCommand changed nothing, so the entry did not look at the walk, and more says nothing
	more        bool // the walk has partitions left
}

// applyBroker implements Command.Apply for a brokerCommand. It stores the broker's new row, and visits at most rows partitions.
func applyBroker(tx *store.WriteTx, cmd brokerCommand, id int32, rows int64) (any, error) {
	c, err := cmd.decide(&tx.ReadTx)
	if err != nil || c.mustWait {
		return walkResult{}, err
	}
	if !c.changes {
		return walkResult{code: c.code, epoch: c.epoch, commandDone: true, unchanged: true}, nil
	}
	if c.newEpoch {
		c.newRow.Epoch = tx.NextBrokerEpoch()
	}
	more, err := advanceWalk(tx, id, c.newRow, rows)
	return walkResult{code: c.code, epoch: c.newRow.Epoch, commandDone: true, more: more}, err
}

// advanceWalk stores b as the broker's row, continues its walk for at most rows partitions, and stores the new cursor. It reports
// whether partitions are left.
func advanceWalk(tx *store.WriteTx, id int32, b store.Broker, rows int64) (more bool, err error) {
	// Store the row before visiting any partition, because elections read from it whether the broker is live.
	if err := tx.PutBroker(id, b); err != nil || b.Walk.Kind == store.WalkNone {
		return false, err
	}
	visit := rowCollector[store.LogKey]{limit: max(1, rows)}
	err = tx.ReplicasOf(id, b.Walk.Next, func(k store.LogKey, _ bool) bool {
		b.Walk.Next = k // ends at the first partition beyond the limit, where the next entry starts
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

// newWalk returns a walk of the given kind, positioned at its start. One of cpnode's own brokers gets none, because it holds no
// replicas, even if a partition was registered with its id before it had that id.
func newWalk(b *store.Broker, kind store.WalkKind) store.Walk {
	if b.NodeID != "" {
		return store.Walk{}
	}
	return store.Walk{Kind: kind}
}

// visitReplica updates the ISR and the leader of one partition for the walk of broker id. It writes nothing if neither changes.
func visitReplica(tx *store.WriteTx, id int32, kind store.WalkKind, k store.LogKey) error {
	p, err := findPartition(&tx.ReadTx, LogRef{k.Topic, k.Partition})
	if err != nil || p.lookupError != None {
		return err
	}
	r := p.reg
	if r.ISR, err = p.isrAfter(&tx.ReadTx, id, kind); err != nil {
		return err
	}
	if err := electLeader(&tx.ReadTx, &r); err != nil {
		return err
	}
	if len(r.ISR) == len(p.reg.ISR) && r.Leader == p.reg.Leader {
		return nil
	}
	return p.put(tx, r, false)
}

// isrAfter returns the partition's ISR after the walk of broker id has visited it.
func (p *partition) isrAfter(tx *store.ReadTx, id int32, kind store.WalkKind) ([]int32, error) {
	others := slices.DeleteFunc(append([]int32{}, p.reg.ISR...), func(member int32) bool { return member == id })
	switch diskless := p.state().Diskless(); {
	case kind == store.WalkUnfence && diskless:
		return intersect(p.reg.Replicas, append(others, id)), nil
	case kind == store.WalkUnfence:
		// The broker may be missing records, so only the partition leader can add it again, with alter-partition.
		return p.reg.ISR, nil
	case kind == store.WalkWipe && !diskless:
		// The broker has lost its records, so it must not be elected, even if that leaves the ISR empty.
		return others, nil
	}
	// The last live member stays in the ISR although it is fenced. It may have the only complete copy of the records, and the
	// partition can then get a leader again when it returns.
	live, err := filterLive(tx, others)
	if err != nil || len(live) == 0 {
		return p.reg.ISR, err
	}
	return others, nil
}

// walkSteps is the Steps of the operations that change a broker. It logs the command, if that changes anything, and then
// advanceBroker entries until the walk has ended.
type walkSteps struct {
	id         int32
	rows       int64         // partitions that one entry may visit
	command    brokerCommand // nil once it has been executed or rejected
	outcome    walkResult    // the result of the command
	finishWalk bool          // also finish an unfinished walk if the command changes nothing
	respond    func(walkResult) any
}

// Next returns the broker command if it can run and would change something, and otherwise continues the walk.
func (s *walkSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	if s.command == nil {
		return s.continueWalk(tx)
	}
	c, err := s.command.decide(tx)
	switch {
	case err != nil:
		return nil, err
	case c.mustWait:
		return s.continueWalk(tx)
	case c.changes:
		return s.command, nil
	}
	s.command = nil
	s.outcome = walkResult{code: c.code, epoch: c.epoch}
	if !s.finishWalk {
		return nil, nil
	}
	return s.continueWalk(tx)
}

// continueWalk returns the command for the next part of the broker's walk, or nil if it has none.
func (s *walkSteps) continueWalk(tx *store.ReadTx) (Command, error) {
	b, ok, err := tx.Broker(s.id)
	if err != nil || !ok || b.Walk.Kind == store.WalkNone {
		return nil, err
	}
	return &advanceBroker{s.id, s.rows}, nil
}

// Took implements Steps: it records the result of the latest entry, and reports whether the request is complete. That is so once the
// broker command has been executed or rejected, and the walk that the request must finish has no partitions left.
func (s *walkSteps) Took(result any) bool {
	w := result.(walkResult)
	if w.commandDone {
		s.command = nil
		s.outcome = w
	}
	// Another request may have made the same change between Next and this entry, and its walk may be unfinished. Next finds out.
	if w.unchanged && s.finishWalk {
		return false
	}
	return s.command == nil && !w.more
}

func (s *walkSteps) Answer() any { return s.respond(s.outcome) }

// anyEpoch matches every broker epoch. It is for requests that do not name one.
const anyEpoch = -1

// brokerAt returns the row of a broker. The code is None only if the broker is registered with the given epoch, or that is anyEpoch.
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
