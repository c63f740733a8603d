package model

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionsLevel is the feature level that added transactions. Their limits of 10,000 are not modelled.
const transactionsLevel = 7

// numberedLevel is the feature level from which on batches and offsets can name their transaction.
const numberedLevel = 8

// numbered names the only transaction that a batch or an offset commit may join.
type numbered struct {
	Checks bool  `json:"checks_number,omitempty"`
	Number int64 `json:"transaction_number,omitempty"`
}

func (n numbered) excludes(t *transaction) bool { return n.Checks && n.Number != t.Number }

const (
	wrongMapping    = "INVALID_PRODUCER_ID_MAPPING"
	producerFenced  = "PRODUCER_FENCED"
	invalidTxnState = "INVALID_TXN_STATE"
	notAttempted    = "OPERATION_NOT_ATTEMPTED"
	idNotFound      = "TRANSACTIONAL_ID_NOT_FOUND"

	ongoing        = "Ongoing"
	completeCommit = "CompleteCommit"
	completeAbort  = "CompleteAbort"
)

// pair is a producer id and an epoch.
type pair struct {
	ProducerID int64 `json:"producer_id"`
	Epoch      int16 `json:"producer_epoch"`
}

var noPair = pair{none, none}

type transactionInfo struct {
	ID    string `json:"transactional_id"`
	State string `json:"state"`
	pair
	Number     int64 `json:"number"`
	TimeoutMs  int32 `json:"timeout_ms"`
	StartedAt  int64 `json:"started_at"`
	UpdatedAt  int64 `json:"updated_at"`
	Partitions int   `json:"partitions"`
}

// transaction is a transactional id. Logs and groups hold their own parts of the open transaction.
type transaction struct {
	transactionInfo
	previous pair
	ender    pair // who ended the last transaction, until the next one opens; noPair if the cluster did
	revoked  bool // the cluster aborted the last transaction
	groups   []string
}

// span is a transaction's part of a log.
type span struct {
	ProducerID int64 `json:"producer_id"`
	First      int64 `json:"first_offset"` // none until it has written
	Last       int64 `json:"last_offset,omitempty"`
}

// owner names a transactional id and who claims to be its producer.
type owner struct {
	ID string `json:"transactional_id"`
	pair
}

func (m *Model) owned(o owner) (*transaction, string) {
	switch t := m.transactions[o.ID]; {
	case t == nil || o.ProducerID != t.ProducerID && o.pair != t.previous:
		return t, wrongMapping
	case o.pair != t.pair:
		return t, producerFenced
	default:
		return t, noError
	}
}

// ownedByWriter is owned for batches and offsets, which have another word for a fenced producer.
func (m *Model) ownedByWriter(o owner) (*transaction, string) {
	t, problem := m.owned(o)
	if problem == producerFenced {
		problem = invalidEpoch
	}
	return t, problem
}

func (m *Model) newPair(id string, after int64) pair {
	seed, _ := binary.Append([]byte(id), binary.BigEndian, []int64{after, m.now, 0})
	sum := sha256.Sum256(seed)
	return pair{int64(binary.BigEndian.Uint64(sum[:8]) / 4), 0}
}

// extend opens a transaction if none is open.
func (m *Model) extend(t *transaction) {
	if t.State != ongoing {
		t.State, t.StartedAt, t.ender, t.revoked = ongoing, m.now, noPair, false
	}
	t.UpdatedAt, m.changed = m.now, true
}

// finish ends what is open, and leaves the id in a state.
func (m *Model) finish(t *transaction, state string, bump bool) {
	marked := t.pair
	if bump {
		marked.Epoch++
	}
	m.writeMarkers(m.allLogs(), marked, state == completeCommit)
	m.settleOffsets(t.ProducerID, state == completeCommit)
	t.State, t.StartedAt, t.UpdatedAt, t.Partitions, t.groups, m.changed = state, none, m.now, 0, nil, true
	t.ender, t.revoked = noPair, false
	if t.Number++; bump {
		t.previous, t.pair, t.Number = t.pair, marked, 0
	}
	if t.Epoch == math.MaxInt16 {
		t.pair = m.newPair(t.ID, t.ProducerID)
	}
}

func (t *topic) kept() bool { return t != nil && (t.deletedAt == live || t.purgeAt != 0) }

func (m *Model) writeMarkers(logs []target, by pair, commit bool) {
	f := &file{id: m.nextFileID + 1, format: 1, uploader: none, committedAt: m.now, markedAt: live, reason: "marker", bytes: marker(by, commit, m.now)}
	size := int64(len(f.bytes))
	for _, at := range logs {
		l := m.anyLog(at)
		part := l.spanOf(by.ProducerID)
		if part == nil {
			continue
		}
		first := part.First
		l.open = slices.DeleteFunc(l.open, func(s span) bool { return s.ProducerID == by.ProducerID })
		if !m.topics[at.TopicID].kept() {
			continue
		}
		if l.holds(&commitBatch{ByteSize: size}) {
			m.nextBatchID++
			l.batches = append(l.batches, batch{id: m.nextBatchID, fileID: f.id, byteSize: size, baseOffset: l.highWatermark, lastOffset: l.highWatermark,
				magic: 2, appendTimestamp: m.now, maxTime: m.now})
			l.highWatermark, f.size = l.highWatermark+1, f.size+size
		}
		if !commit && first != none {
			l.aborted = append(l.aborted, span{by.ProducerID, first, l.highWatermark - 1})
		}
	}
	if f.size > 0 {
		m.nextFileID, m.files = f.id, append(m.files, f)
	}
}

// marker is Kafka's control batch, encoded by a client library.
func marker(by pair, commit bool, now int64) []byte {
	key := []byte{0, 0, 0, 0} // version and type
	if commit {
		key[3] = 1
	}
	record := kmsg.Record{Key: key, Value: new(kmsg.EndTxnMarker).AppendTo(nil)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{Magic: 2, Attributes: 1<<4 | 1<<5, FirstTimestamp: now, MaxTimestamp: now, ProducerID: by.ProducerID, ProducerEpoch: by.Epoch,
		FirstSequence: none, NumRecords: 1, Records: record.AppendTo(nil)}
	plain := b.AppendTo(nil)
	b.Length, b.CRC = int32(len(plain)-12), int32(crc32.Checksum(plain[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

type initProducer struct {
	owner
	TimeoutMs int32 `json:"timeout_ms"`
}

// UnmarshalJSON fills in the defaults.
func (r *initProducer) UnmarshalJSON(text []byte) error {
	type plain initProducer
	*r = initProducer{pair: noPair}
	return json.Unmarshal(text, (*plain)(r))
}

type pairAnswer struct {
	Error string `json:"error"`
	pair
	Number int64 `json:"number,omitempty"`
}

func (m *Model) initProducer(r initProducer) (any, string) {
	if r.ID == "" || r.TimeoutMs < 1 || r.pair != noPair && (r.ProducerID < 0 || r.Epoch < 0) {
		return nil, invalidRequest
	}
	t := m.transactions[r.ID]
	switch {
	case t == nil:
		t = &transaction{ID: r.ID, State: "Empty", pair: m.newPair(r.ID, r.ProducerID), StartedAt: none, UpdatedAt: m.now, ender: noPair}
		m.transactions[r.ID], m.changed = t, true
	case r.pair == noPair || r.pair == t.pair:
		m.finish(t, "Empty", true)
	case r.pair == t.previous:
		return pairAnswer{Error: noError, pair: t.pair}, ""
	default:
		return pairAnswer{Error: producerFenced, pair: noPair}, ""
	}
	t.previous, t.TimeoutMs = r.pair, r.TimeoutMs
	return pairAnswer{Error: noError, pair: t.pair}, ""
}

type addToTransaction struct {
	owner
	Partitions []target `json:"partitions"`
	Groups     []string `json:"group_ids"`
}

type addAnswer struct {
	Error  string   `json:"error"`
	Errors []string `json:"errors,omitempty"`
	Number int64    `json:"number"`
}

func (m *Model) addToTransaction(r addToTransaction) (any, string) {
	problems := mapped(r.Partitions, func(at target) string {
		if m.log(at) == nil {
			return unknownPartition
		}
		if m.closed(at.TopicID) {
			return "COORDINATOR_LOAD_IN_PROGRESS"
		}
		return notAttempted
	})
	if slices.ContainsFunc(problems, func(p string) bool { return p != notAttempted }) {
		return addAnswer{Error: notAttempted, Errors: problems}, ""
	}
	t, problem := m.owned(r.owner)
	if problem != noError {
		return addAnswer{Error: problem}, ""
	}
	if t.State != ongoing {
		m.extend(t)
	}
	for _, at := range r.Partitions {
		m.addLog(t, m.log(at))
	}
	for _, id := range r.Groups {
		if !slices.Contains(t.groups, id) {
			t.groups = append(t.groups, id)
			m.extend(t)
		}
	}
	return addAnswer{Error: noError, Number: t.Number}, ""
}

type endTransaction struct {
	owner
	Commit bool    `json:"commit"`
	Bump   bool    `json:"bump_epoch"`
	Number natural `json:"number"`
}

func (m *Model) endTransaction(r endTransaction) (any, string) {
	t, problem := m.owned(r.owner)
	result, fences := completeAbort, r.Bump && !r.Commit
	if r.Commit {
		result = completeCommit
	}
	switch {
	case problem == noError && t.State == ongoing && int64(r.Number) != t.Number:
		return pairAnswer{"COORDINATOR_LOAD_IN_PROGRESS", noPair, t.Number}, ""
	case problem == noError && (t.State == ongoing || fences):
		m.finish(t, result, r.Bump)
		t.ender = r.pair
	case problem == wrongMapping:
	case r.pair == t.ender && t.State == result, r.pair == t.previous && t.revoked && fences:
		problem = noError
	case r.pair == t.ender || problem == noError:
		problem = invalidTxnState
	}
	if problem != noError {
		return pairAnswer{Error: problem, pair: noPair}, ""
	}
	return pairAnswer{Error: noError, pair: t.pair}, ""
}

type abortTransaction struct {
	owner
	Number natural `json:"number"`
}

// UnmarshalJSON fills in the defaults.
func (r *abortTransaction) UnmarshalJSON(text []byte) error {
	type plain abortTransaction
	*r = abortTransaction{pair: noPair}
	return json.Unmarshal(text, (*plain)(r))
}

func (m *Model) abortTransaction(r abortTransaction) (any, string) {
	t := m.transactions[r.ID]
	switch {
	case t == nil:
		return plainAnswer{idNotFound}, ""
	case t.State != ongoing || r.ProducerID != none && (r.pair != t.pair || int64(r.Number) != t.Number):
		return plainAnswer{invalidTxnState}, ""
	}
	m.finish(t, completeAbort, true)
	t.revoked = true
	return plainAnswer{noError}, ""
}
