package fsm

import (
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/store"
)

// Position is a position in the Raft log with the cluster membership at that position, which is all the metadata that
// raft needs of a snapshot. It is stored as the Part of a store.Record.
type Position struct {
	Index              uint64
	Term               uint64 // of the entry at Index
	Configuration      raft.Configuration
	ConfigurationIndex uint64
	// Received is the applied index of a state that came from another node, if that state was newer than Index. This
	// node's log need not reach that far yet.
	Received uint64
}

// A position is written as
//
//	version 1 | index 8 | term 8 | configuration's index 8 | received 8 | configuration, as raft encodes it |
const (
	positionVersion = 1
	positionFixed   = 1 + 4*8
)

func (p *Position) encode() []byte {
	b := append(make([]byte, 0, 256), positionVersion)
	for _, n := range []uint64{p.Index, p.Term, p.ConfigurationIndex, p.Received} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(b, raft.EncodeConfiguration(p.Configuration)...)
}

// DecodePosition decodes the Part of a store.Record, whose checksum has already been verified. An empty part is the
// beginning of the log.
func DecodePosition(b []byte) (p Position, err error) {
	if len(b) == 0 {
		return p, nil
	}
	if len(b) < positionFixed || b[0] != positionVersion {
		return p, errors.New("the log position has a format that this version does not support")
	}
	for i, n := range []*uint64{&p.Index, &p.Term, &p.ConfigurationIndex, &p.Received} {
		*n = binary.BigEndian.Uint64(b[1+8*i:])
	}
	defer func() {
		if recover() != nil { // raft.DecodeConfiguration reports bad input only by panicking
			err = errors.New("cannot decode the log position")
		}
	}()
	p.Configuration = raft.DecodeConfiguration(b[positionFixed:])
	return p, nil
}

// RecordedPosition returns the position of the newest sync record on disk, which raft treats as its latest snapshot.
func RecordedPosition(s *store.Store) (Position, error) { return DecodePosition(s.Record().Part) }

// trackPosition advances the position past entries, and tracks membership changes among them. It must see skipped
// entries too: after a restart, the membership at the state's index is known only once the log has been replayed up to
// that index.
func (f *FSM) trackPosition(entries []*raft.Log) {
	f.positionMu.Lock()
	defer f.positionMu.Unlock()
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			f.position.Configuration = raft.DecodeConfiguration(entry.Data)
			f.position.ConfigurationIndex = entry.Index
		}
		f.position.Index = entry.Index
		f.position.Term = entry.Term
	}
}

// Members returns the last Raft configuration that the FSM has seen, which is a committed one, and its index. The index
// is 0 while none is known.
func (f *FSM) Members() (raft.Configuration, uint64) {
	f.positionMu.Lock()
	defer f.positionMu.Unlock()
	return f.position.Configuration, f.position.ConfigurationIndex
}

// positionAt returns the position of the state with the given applied index. It returns the zero Position if the FSM is
// not at that index or knows no membership yet.
func (f *FSM) positionAt(applied uint64) Position {
	f.positionMu.Lock()
	defer f.positionMu.Unlock()
	if f.position.Index != applied || f.position.ConfigurationIndex == 0 {
		return Position{}
	}
	p := f.position
	p.Received = 0
	return p
}

// laterPosition returns the encoded position for a new sync record: at, or last if that is not older. The recorded
// position must never move back, because raft has dropped its log up to there. last can be ahead while the log is
// replayed, and when raft's index counted entries that the FSM never sees.
func laterPosition(at Position, last []byte) ([]byte, error) {
	before, err := DecodePosition(last)
	if err != nil || at.Index <= before.Index {
		return last, err
	}
	if before.Received > at.Index {
		at.Received = before.Received
	}
	return at.encode(), nil
}
