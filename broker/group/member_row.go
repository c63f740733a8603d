package group

import (
	"errors"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

// memberRow is the stored part of a member of a consumer-type group. The data that a row points to is immutable, so a copy of the row can
// be encoded outside the lock.
type memberRow struct {
	profile
	Epoch int32
	// PreviousEpoch is the epoch of the request whose response carried Epoch. The member sends PreviousEpoch again if the response was
	// lost.
	PreviousEpoch int32
	Assigned      partition.Set
	Revoking      partition.Set // partitions that the member still holds but must revoke
	Away          bool          // a static member that has left; the partitions are kept for the successor
	// Silent is how long coordinators have had no heartbeat from the member, as of the Unix time SilentAtMs.
	Silent     time.Duration
	SilentAtMs int64
	// LeaderEpoch is the cluster's leader epoch at the member's last heartbeat. A restore raises the cluster's leader epoch.
	LeaderEpoch int32
}

// profile is a member's identity and subscription.
type profile struct {
	ID, Instance, Rack string
	Client             Client
	Rebalance          time.Duration
	Topics             []string // sorted
	Regex              string
	Viewer             Viewer // zero without Regex, except in a share group
	Assignor           string
	Classic            *classicProfile // nil for a member of the consumer protocol
	Streams            *streamsProfile // nil unless the group is a streams group
}

// classicProfile holds the fields that only a member of the classic protocol has.
type classicProfile struct {
	Session   time.Duration
	Protocols []string // in order of preference
	Version   int16    // the version of the member's subscription, which is also used for the assignment
}

// sameSubscription reports whether a target that was computed for one profile is also valid for the other.
func (p *profile) sameSubscription(other *profile) bool {
	if p.Streams != nil && other.Streams != nil {
		// As in Kafka, any change to a dynamic member starts a new epoch, whereas a static member may return from another host.
		sameOtherwise := p.Client == other.Client && p.Rebalance == other.Rebalance && p.Streams.sameEndpoint(other.Streams)
		return p.Rack == other.Rack && p.Streams.samePlacement(other.Streams) && (sameOtherwise || p.Instance != "")
	}
	return p.Regex == other.Regex && p.Assignor == other.Assignor && sameNames(p.Topics, other.Topics)
}

// sameNames reports whether two lists are equal. A slice that a heartbeat left unchanged takes a fast path.
func sameNames(a, b []string) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// equal reports whether two profiles have the same identity, subscription and protocol settings.
func (p *profile) equal(other *profile) bool {
	a := p.Classic
	b := other.Classic
	return p.ID == other.ID && p.Instance == other.Instance && p.Rack == other.Rack &&
		p.Client == other.Client && p.Rebalance == other.Rebalance &&
		p.Viewer == other.Viewer && p.sameSubscription(other) && (p.Streams == nil || p.Streams.sameEndpoint(other.Streams)) &&
		(a == b || (a != nil && b != nil && a.Session == b.Session && a.Version == b.Version && slices.Equal(a.Protocols, b.Protocols)))
}

// size returns an upper bound for the bytes of a row, including the key but excluding the partitions.
func (p *profile) size() int {
	size := 128 + len(p.ID) + len(p.Instance) + len(p.Rack) + len(p.Client.ID) + len(p.Client.Host) +
		len(p.Regex) + len(p.Viewer.Name) + len(p.Viewer.Host) + len(p.Viewer.Groups) + namesSize(p.Topics)
	if p.Classic != nil {
		size += namesSize(p.Classic.Protocols)
	}
	if p.Streams != nil {
		size += p.Streams.size()
	}
	return size
}

func namesSize(names []string) (size int) {
	for _, name := range names {
		size += 3 + len(name)
	}
	return size
}

// held returns all partitions that the member may be using.
func (r *memberRow) held() partition.Set { return partition.Union(r.Assigned, r.Revoking) }

func (r *memberRow) size() int { return r.profile.size() + r.Assigned.Size() + r.Revoking.Size() }

// storedRow is the msgpack form of a memberRow.
type storedRow struct {
	Version              int
	Epoch, PreviousEpoch int32
	Assigned, Revoking   []byte
	Away                 bool

	Instance, Rack, ClientID, ClientHost string
	RebalanceMs                          int32
	Topics                               []string
	Regex, Assignor                      string
	ViewerKind                           access.Kind
	ViewerName, ViewerHost               string

	SessionMs           int32
	Protocols           []string // empty for a member of the consumer protocol
	SubscriptionVersion int16

	SilentMs, LeaderEpoch int32
	SilentAtMs            int64

	ViewerGroups access.Groups

	Streams *streamsProfile
}

// DecodeMsgpack accepts an array with more or fewer fields.
func (s *storedRow) DecodeMsgpack(d *msgpack.Decoder) error { return decodeFields(d, s.fields()) }

// EncodeMsgpack omits the last field unless the row belongs to a streams group.
func (s *storedRow) EncodeMsgpack(e *msgpack.Encoder) error {
	fields := s.fields()
	if s.Streams == nil {
		fields = fields[:len(fields)-1]
	}
	return e.Encode(fields)
}

// fields returns pointers to the fields, in the order of the stored msgpack array.
func (s *storedRow) fields() []any {
	return []any{
		&s.Version, &s.Epoch, &s.PreviousEpoch, &s.Assigned,
		&s.Revoking, &s.Away, &s.Instance, &s.Rack, &s.ClientID, &s.ClientHost,
		&s.RebalanceMs, &s.Topics, &s.Regex, &s.Assignor, &s.ViewerKind, &s.ViewerName, &s.ViewerHost,
		&s.SessionMs, &s.Protocols, &s.SubscriptionVersion, &s.SilentMs, &s.LeaderEpoch, &s.SilentAtMs, &s.ViewerGroups,
		&s.Streams,
	}
}

// encode returns the stored form of the row. The member id is the row's key, and is not included.
func (r *memberRow) encode() []byte {
	s := &storedRow{
		Version:       stateVersion,
		Epoch:         r.Epoch,
		PreviousEpoch: r.PreviousEpoch,
		Assigned:      r.Assigned.Encode(r.Epoch),
		Revoking:      r.Revoking.Encode(r.Epoch),
		Away:          r.Away,
		Instance:      r.Instance,
		Rack:          r.Rack,
		ClientID:      r.Client.ID,
		ClientHost:    r.Client.Host,
		RebalanceMs:   int32(r.Rebalance.Milliseconds()),
		Topics:        r.Topics,
		Regex:         r.Regex,
		Assignor:      r.Assignor,
		ViewerKind:    r.Viewer.Kind,
		ViewerName:    r.Viewer.Name,
		ViewerHost:    r.Viewer.Host,
		ViewerGroups:  r.Viewer.Groups,
		SilentMs:      int32(r.Silent.Milliseconds()),
		LeaderEpoch:   r.LeaderEpoch,
		Streams:       r.Streams,
	}
	if r.Silent > 0 {
		s.SilentAtMs = r.SilentAtMs
	}
	if c := r.Classic; c != nil {
		s.SessionMs = int32(c.Session.Milliseconds())
		s.Protocols = c.Protocols
		s.SubscriptionVersion = c.Version
	}
	return encodeStored(s)
}

// decodeRow is the inverse of memberRow.encode. id is the member id, which is the row's key.
func decodeRow(id string, data []byte) (memberRow, error) {
	var s storedRow
	if err := decodeStored(data, &s); err != nil {
		return memberRow{}, err
	}
	r := memberRow{
		Epoch:         s.Epoch,
		PreviousEpoch: s.PreviousEpoch,
		Away:          s.Away,
		ID:            id,
		Instance:      s.Instance,
		Rack:          s.Rack,
		Client:        Client{s.ClientID, s.ClientHost},
		Rebalance:     millis(s.RebalanceMs),
		Topics:        s.Topics,
		Regex:         s.Regex,
		Assignor:      s.Assignor,
		Viewer:        Viewer{s.ViewerKind, s.ViewerName, s.ViewerHost, s.ViewerGroups},
		Streams:       s.Streams,
	}
	r.Silent = millis(s.SilentMs)
	r.SilentAtMs = s.SilentAtMs
	r.LeaderEpoch = s.LeaderEpoch
	if len(s.Protocols) > 0 {
		r.Classic = &classicProfile{millis(s.SessionMs), s.Protocols, s.SubscriptionVersion}
	}
	var assigned, revoking error
	r.Assigned, assigned = partition.Decode(s.Assigned, s.Epoch)
	r.Revoking, revoking = partition.Decode(s.Revoking, s.Epoch)
	return r, errors.Join(assigned, revoking)
}
