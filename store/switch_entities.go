package store

import "slices"

// Broker is the row of a registered broker, as of its latest registration.
type Broker struct {
	Epoch         int64 // unique in the cluster
	IncarnationID string
	Rack          string
	Endpoints     []string // never changed in place
	Fenced        bool
	Walk          Walk // the update of its partitions that is still in progress

	// NodeID is the control plane node that runs this broker; such a broker keeps no replicas. It is empty for a broker
	// that an external program registered.
	NodeID string
	// TLSEndpoint is the address at which clients reach a node's broker over TLS, or empty if there is none.
	TLSEndpoint string
	// Transient marks a cpnode broker that is not a control plane node; NodeID is then its name. It has a row only
	// while it is in service.
	Transient bool
	// Silence is zero until a leader records it.
	Silence Silence
}

// Silence records for how long successive leaders have had no heartbeat from a broker.
type Silence struct {
	Ms      int64
	Version int64 // increases with each write of Ms
}

// KeepsReplicas reports whether the broker can host replicas: it is not fenced, and is not one of cpnode's own brokers.
func (b *Broker) KeepsReplicas() bool { return !b.Fenced && b.NodeID == "" }

// WalkKind is the change that a Walk makes to each partition of a broker. A walk updates the ISR and leader of those partitions over
// several log entries, after the broker was fenced or unfenced, or has lost its disks.
type WalkKind uint8

// Codes on disk are append-only.
const (
	WalkNone    WalkKind = 0
	WalkFence   WalkKind = 1 // removes the broker from each ISR that keeps a live member
	WalkWipe    WalkKind = 2 // as WalkFence, and also removes it from the ISRs of all partitions that are not diskless
	WalkUnfence WalkKind = 3 // returns the broker to the ISRs of diskless partitions
)

func (k WalkKind) String() string {
	return [...]string{"none", "fence", "wipe", "unfence"}[k]
}

// Walk is the stored cursor of an update to all partitions of a broker, which is too large for one log entry.
type Walk struct {
	Kind WalkKind
	Next LogKey // the first partition that is still to be visited
}

// Values of Registration.ClassicToDisklessStartOffset other than a seal, which is the first diskless offset of a switched partition.
const (
	NoSwitch      int64 = -1
	SwitchPending int64 = -2
)

// NoLeader is the leader of a partition that has none.
const NoLeader int32 = -1

// Registration is the row of a partition that brokers with local logs replicate. It is kept small, because a broker
// that joins or leaves rewrites thousands of them; the producer states of a seal are therefore in a separate row.
type Registration struct {
	Replicas       []int32 // in the order of preference; never changed in place
	ISR            []int32 // in the order of Replicas; never changed in place
	Leader         int32   // NoLeader, or a member of ISR
	LeaderEpoch    int32
	PartitionEpoch int32

	// ClassicToDisklessStartOffset is NoSwitch, SwitchPending or the seal: the
	// first offset that diskless storage owns.
	ClassicToDisklessStartOffset int64
	ClassicPrefixInRemoteStorage bool
	DisklessLeaderEpoch          int32 // leader epoch of the seal; -1 without
	SealedBy                     int32 // broker that sealed; -1 without, or when an operator did

	// TwoLineages means that the partition may have two histories, and is unrelated to the type Lineage: an unclean election chose a
	// leader that may lack records. Remote storage may still hold those records, at offsets that have since been given to others.
	TwoLineages bool
}

// inISR reports whether the broker is in the ISR.
func (r *Registration) inISR(broker int32) bool { return slices.Contains(r.ISR, broker) }

// SealProducer is one remembered batch of an idempotent producer, handed over from the classic log when it was sealed.
type SealProducer struct {
	ProducerID int64
	Epoch      int16
	ProducerEntry
}

// Stage is the progress of a registered partition in its topic's switch from classic to diskless storage.
type Stage int

// A switch goes through the first four stages in order. A topic that was created diskless has only the last.
const (
	StageClassic                Stage  = iota // brokers write to local logs
	StageSwitchPending                        // the switch has begun, and the partition is not sealed yet
	StagePrefixWaitingForUpload               // sealed: new records are diskless, and the older ones are still on brokers
	StagePrefixInRemoteStorage                // the records before the seal are in remote storage
	StageBornDiskless                         // the topic never was classic
	Stages                      = iota        // the number of stages
)

// Stage returns the partition's stage, given the origin of its topic.
func (r *Registration) Stage(origin Origin) Stage {
	switch {
	case origin == OriginDiskless:
		return StageBornDiskless
	case r.ClassicToDisklessStartOffset == NoSwitch:
		return StageClassic
	case r.ClassicToDisklessStartOffset == SwitchPending:
		return StageSwitchPending
	case r.ClassicPrefixInRemoteStorage:
		return StagePrefixInRemoteStorage
	}
	return StagePrefixWaitingForUpload
}
