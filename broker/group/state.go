package group

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// stateVersion is the first field of a stored state. New fields are only ever appended. The version is raised only if a coordinator that
// ignores the new fields would misbehave.
const stateVersion = 1

// storedGroup is the state from which the next coordinator resumes a classic group.
type storedGroup struct {
	Version     int
	Generation  int32
	Reserved    int32 // generations up to this number may have been issued
	Rebalancing bool  // members were joining, and must join again
	Protocol    string
	Leader      string
	Members     []storedMember // oldest first

	// Outline is set if the members' metadata and assignments did not fit, and were omitted.
	Outline bool
	// SilentMs holds each member's silence (see silence.go). The list is empty if no member is silent.
	SilentMs []int64
	// Epochs holds each member's epoch from when the group became classic again, or 0. The list is empty if all are 0.
	Epochs []int32
	// LeaderEpoch is the cluster's leader epoch, which a restore raises.
	LeaderEpoch int32
	// SilentAtMs is the Unix time at which SilentMs was measured. The time is 0 if SilentMs is empty, or was stored by an earlier release.
	SilentAtMs int64
}

type storedMember struct {
	ID          string
	Instance    *string
	ClientID    string
	ClientHost  string
	SessionMs   int64
	RebalanceMs int64
	Protocols   []protocol
	Assignment  []byte
}

// fields returns pointers to the fields. A stored value is an array of its fields, in the order in which they are declared.
func (s *storedGroup) fields() []any {
	return []any{&s.Version, &s.Generation, &s.Reserved, &s.Rebalancing, &s.Protocol, &s.Leader, &s.Members, &s.Outline,
		&s.SilentMs, &s.Epochs, &s.LeaderEpoch, &s.SilentAtMs}
}

func (m *storedMember) fields() []any {
	return []any{&m.ID, &m.Instance, &m.ClientID, &m.ClientHost, &m.SessionMs, &m.RebalanceMs, &m.Protocols, &m.Assignment}
}

func (p *protocol) fields() []any { return []any{&p.Name, &p.Metadata} }

// DecodeMsgpack accepts arrays with more or fewer fields, which msgpack's own decoder rejects.

func (s *storedGroup) DecodeMsgpack(d *msgpack.Decoder) error  { return decodeFields(d, s.fields()) }
func (m *storedMember) DecodeMsgpack(d *msgpack.Decoder) error { return decodeFields(d, m.fields()) }
func (p *protocol) DecodeMsgpack(d *msgpack.Decoder) error     { return decodeFields(d, p.fields()) }

// EncodeMsgpack omits the trailing fields after Members while they are unused. From the end, these are SilentAtMs, LeaderEpoch, Epochs, and
// the pair of Outline and SilentMs.
func (s *storedGroup) EncodeMsgpack(e *msgpack.Encoder) error {
	fields := s.fields()
	switch {
	case s.SilentAtMs > 0:
	case s.LeaderEpoch > 0:
		fields = fields[:len(fields)-1]
	case len(s.Epochs) > 0:
		fields = fields[:len(fields)-2]
	case s.Outline || len(s.SilentMs) > 0:
		fields = fields[:len(fields)-3]
	default:
		fields = fields[:len(fields)-5]
	}
	return e.Encode(fields)
}

// decodeFields decodes an array into fields. Fields beyond the end of the array keep their values, and extra elements are skipped.
func decodeFields(dec *msgpack.Decoder, fields []any) error {
	n, err := dec.DecodeArrayLen()
	for i := 0; i < n && err == nil; i++ {
		if i < len(fields) {
			err = dec.Decode(fields[i])
		} else {
			err = dec.Skip()
		}
	}
	return err
}

// state returns a snapshot of a classic group for storing. The snapshot reserves a range of generations for this coordinator; the next
// coordinator starts above the range.
func (g *group) state() *storedGroup {
	s := &storedGroup{
		Version:     stateVersion,
		Generation:  g.generation,
		Reserved:    g.lastIssued + reservedGenerations,
		Protocol:    g.protocol,
		Leader:      g.leader,
		Rebalancing: g.phase == preparing || (g.phase == completing && !g.assigned),
		LeaderEpoch: g.leaderEpoch(),
	}
	for _, m := range g.sorted() {
		// A new member does not know its id yet, and is omitted, except in the write that reserves generations just before the join phase
		// ends.
		if m.isNew && g.phase == preparing && !g.reserving {
			continue // if this coordinator fails mid-rebalance, the client joins the next coordinator as a new member
		}
		s.Members = append(s.Members, storedMember{ID: m.id, Instance: m.instance, ClientID: m.client.ID, ClientHost: m.client.Host,
			SessionMs: m.session.Milliseconds(), RebalanceMs: m.rebalance.Milliseconds(), Protocols: m.protocols, Assignment: m.assignment})
		s.SilentMs = append(s.SilentMs, g.silenceToStore(m).Milliseconds())
		s.Outline = s.Outline || m.outlined
		// m.epoch is nonzero only just after a consumer group has become classic.
		s.Epochs = append(s.Epochs, m.epoch)
	}
	if !slices.ContainsFunc(s.Epochs, func(epoch int32) bool { return epoch != 0 }) {
		s.Epochs = nil
	}
	if !slices.ContainsFunc(s.SilentMs, func(ms int64) bool { return ms > 0 }) {
		s.SilentMs = nil
	} else {
		s.SilentAtMs = g.term.now().UnixMilli()
	}
	return s
}

// restore rebuilds a classic group from its stored state. Each member's session timeout is shortened by the stored silence.
func (g *group) restore(s *storedGroup) {
	g.generation = s.Generation
	// The previous coordinator may have issued any generation up to Reserved.
	g.lastIssued = max(s.Generation, s.Reserved)
	g.protocol = s.Protocol
	g.leader = s.Leader
	g.storedLeaderEpoch = s.LeaderEpoch
	for i, each := range s.Members {
		g.term.members++
		m := &member{
			id:         each.ID,
			number:     g.term.members,
			instance:   each.Instance,
			client:     Client{each.ClientID, each.ClientHost},
			session:    millis(int32(each.SessionMs)),
			rebalance:  millis(int32(each.RebalanceMs)),
			protocols:  each.Protocols,
			assignment: each.Assignment,
			synced:     true,
			outlined:   s.Outline,
		}
		if i < len(s.Epochs) {
			m.epoch = s.Epochs[i]
		}
		g.put(m)
		silent := time.Duration(0)
		if i < len(s.SilentMs) {
			silent = time.Duration(s.SilentMs[i]) * time.Millisecond
		}
		g.resumeSession(m, silenceOnLoad(silent, s.SilentAtMs, m.session, g.term.now()))
	}
	switch {
	case len(g.members) == 0:
		g.phase = empty
	case s.Rebalancing:
		g.phase = preparing
	default:
		g.phase = stable
	}
}

func (s *storedGroup) encode() []byte { return encodeStored(s) }

// encodeStored encodes a stored state or row as msgpack, with each struct as an array of its fields.
func encodeStored(s any) []byte {
	var out bytes.Buffer
	enc := msgpack.NewEncoder(&out)
	enc.UseCompactInts(true)
	enc.UseArrayEncodedStructs(true)
	if err := enc.Encode(s); err != nil {
		panic(err) // encoding fixed types into memory cannot fail
	}
	return out.Bytes()
}

// decodeState decodes the stored state of a classic group, which may be compressed.
func decodeState(data []byte) (*storedGroup, error) {
	data, err := decompress(data)
	if err != nil {
		return nil, err
	}
	s := new(storedGroup)
	if err := decodeStored(data, s); err != nil {
		return nil, err
	}
	return s, nil
}

// decodeStored decodes an array whose first element must be stateVersion.
func decodeStored(data []byte, into any) error {
	// Validate the data with Skip first. Skip fails if a declared length exceeds the data, whereas Decode would allocate memory for the
	// declared length.
	if err := msgpack.NewDecoder(bytes.NewReader(data)).Skip(); err != nil {
		return fmt.Errorf("state of %d bytes: %w", len(data), err)
	}
	version := 0
	if err := decodeFields(msgpack.NewDecoder(bytes.NewReader(data)), []any{&version}); err != nil || version != stateVersion {
		return fmt.Errorf("state of version %d, this version supports %d", version, stateVersion)
	}
	if err := msgpack.NewDecoder(bytes.NewReader(data)).Decode(into); err != nil {
		return fmt.Errorf("state of %d bytes: %w", len(data), err)
	}
	return nil
}
