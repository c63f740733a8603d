package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// stableStore holds the values that raft must never lose, with their checksums already appended.
type stableStore interface {
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error) // may return raftboltdb.ErrKeyNotFound
	Close() error
}

// These are the keys under which raft stores its current term and the term of its last vote.
var (
	keyCurrentTerm  = []byte("CurrentTerm")
	keyLastVoteTerm = []byte("LastVoteTerm")
)

// loadTerms initializes Term from the stored current term and vote.
func (s *Store) loadTerms() error {
	for _, key := range [][]byte{keyCurrentTerm, keyLastVoteTerm} {
		term, err := s.GetUint64(key)
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
		s.raiseTerm(term)
	}
	return nil
}

// Term returns the highest term that this node has seen or voted in. Unlike raft's CurrentTerm, it never decreases, and
// it is raised before a vote in that term is given. Linearizable reads rely on both properties.
func (s *Store) Term() uint64 { return s.term.Load() }

// Set implements raft.StableStore. It stores value with a checksum.
func (s *Store) Set(key, value []byte) error {
	defer s.observeCall("set", time.Now())
	stored := append(make([]byte, 0, len(value)+crcSize), value...)
	return s.stable.Set(key, binary.BigEndian.AppendUint32(stored, valueCRC(key, value)))
}

// valueCRC returns the checksum of a stable store value. It covers the key too, so that a value under the wrong key is
// detected.
func valueCRC(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// Get implements raft.StableStore. It verifies the value's checksum. For a key that was never set, it returns
// raftboltdb.ErrKeyNotFound unwrapped, because raft recognizes that error by its text.
func (s *Store) Get(key []byte) ([]byte, error) {
	stored, err := s.stable.Get(key)
	if err != nil {
		return nil, err
	}
	return verifyValue(key, stored)
}

// verifyValue checks the checksum at the end of a stored value, and returns the value without it.
func verifyValue(key, stored []byte) ([]byte, error) {
	n := len(stored) - crcSize
	if n < 0 || valueCRC(key, stored[:n]) != binary.BigEndian.Uint32(stored[n:]) {
		return nil, fmt.Errorf("%w: checksum mismatch in %s", ErrDamaged, key)
	}
	return stored[:n], nil
}

// SetUint64 implements raft.StableStore. Storing the current term or the term of a vote also raises Term.
func (s *Store) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case string(keyCurrentTerm):
		return s.KeepTerm(value)
	case string(keyLastVoteTerm):
		s.raiseTerm(value)
	}
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value)) // if this fails for a vote, raft does not grant it
}

// KeepTerm durably stores term as the current term, or a higher term if the node has already seen one: see raiseTerm.
// The stored term thus never decreases, and a restart cannot return the node to an older one. If the disk is full,
// KeepTerm waits for space.
func (s *Store) KeepTerm(term uint64) error {
	s.raiseTerm(term)
	// The placeholder is only for the leader that sent the snapshot: see DeleteRange.
	s.placeholder.Store(nil)
	s.termLock <- struct{}{}
	defer func() { <-s.termLock }()
	if s.options.BeforeTerm != nil {
		s.options.BeforeTerm(s.term.Load())
	}
	key := keyCurrentTerm
	value := binary.BigEndian.AppendUint64(nil, s.term.Load())
	err := s.retryOnNoSpace(s.Set(key, value), func() error { return s.Set(key, value) })
	if lacksSpace(err) {
		runtime.Goexit() // the node is stopping, and raft would panic on the error
	}
	if err != nil {
		return s.fatal(fmt.Errorf("raft term: %w", err))
	}
	return nil
}

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: %s is not a number", ErrDamaged, key)
	}
	return binary.BigEndian.Uint64(value), nil
}

// raiseTerm raises Term to at least term. It is called before the term is stored, and therefore before any vote in it is
// given. raft's own CurrentTerm cannot be used to respond to term requests: raft handles heartbeats concurrently with
// its main loop, and one of an older term can briefly set that value back.
func (s *Store) raiseTerm(term uint64) {
	for {
		old := s.term.Load()
		if term <= old || s.term.CompareAndSwap(old, term) {
			return
		}
	}
}
