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

// promises keeps what raft must never forget, sealed already.
type promises interface {
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error) // raftboltdb.ErrKeyNotFound
	Close() error
}

// The keys under which raft keeps its promises.
var (
	keyCurrentTerm  = []byte("CurrentTerm")
	keyLastVoteTerm = []byte("LastVoteTerm")
)

func (s *Store) loadTerms() error {
	for _, key := range [][]byte{keyCurrentTerm, keyLastVoteTerm} {
		term, err := s.GetUint64(key)
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
		s.sawTerm(term)
	}
	return nil
}

// Term is the highest term that this node has voted or been told of. It is never behind a vote.
func (s *Store) Term() uint64 { return s.term.Load() }

// Set stores a value with its checksum.
func (s *Store) Set(key, value []byte) error {
	defer s.time("set", time.Now())
	sealed := append(make([]byte, 0, len(value)+crcSize), value...)
	return s.promises.Set(key, binary.BigEndian.AppendUint32(sealed, valueCRC(key, value)))
}

func valueCRC(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// Get reads and checks a value; one that was never set is ErrKeyNotFound, whose
// text raft knows.
func (s *Store) Get(key []byte) ([]byte, error) {
	sealed, err := s.promises.Get(key)
	if err != nil {
		return nil, err
	}
	return openValue(key, sealed)
}

func openValue(key, sealed []byte) ([]byte, error) {
	n := len(sealed) - crcSize
	if n < 0 || valueCRC(key, sealed[:n]) != binary.BigEndian.Uint32(sealed[n:]) {
		return nil, fmt.Errorf("%w: checksum mismatch in %s", ErrDamaged, key)
	}
	return sealed[:n], nil
}

// SetUint64 stores a number.
func (s *Store) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case string(keyCurrentTerm):
		return s.KeepTerm(value)
	case string(keyLastVoteTerm):
		s.sawTerm(value)
	}
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value)) // a vote that is not stored is not given
}

// KeepTerm stores a term, or the later one that the node has been in already: see
// sawTerm. After a restart it must not be in the older one.
func (s *Store) KeepTerm(term uint64) error {
	s.sawTerm(term)
	s.before.Store(nil)
	s.keeping <- struct{}{}
	defer func() { <-s.keeping }()
	if s.options.BeforeTerm != nil {
		s.options.BeforeTerm(s.term.Load())
	}
	key := keyCurrentTerm
	sealed := binary.BigEndian.AppendUint64(nil, s.term.Load())
	err := s.insist(s.Set(key, sealed), func() error { return s.Set(key, sealed) })
	if lacksSpace(err) {
		runtime.Goexit() // the node stops, and raft would panic
	}
	if err != nil {
		return s.fatal(fmt.Errorf("raft term: %w", err))
	}
	return nil
}

// GetUint64 reads a number.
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

// sawTerm notes a term before it is stored, and so before any vote in it is given.
// raft's own CurrentTerm is not enough to answer a term question: raft handles
// heartbeats beside its main loop, and one of an older term can set the term back
// for a moment.
func (s *Store) sawTerm(term uint64) {
	for {
		old := s.term.Load()
		if term <= old || s.term.CompareAndSwap(old, term) {
			return
		}
	}
}
