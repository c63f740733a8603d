package store

// Group is a consumer group. What its coordinator needs besides lies in a row of its own,
// which is large and changes seldom: see GroupState.
type Group struct {
	ID           uint64 // its first epoch; keys of states and offsets begin with it
	Epoch        int64  // of the present coordinator; counts with those of brokers
	BrokerID     int32  // the coordinator
	BrokerEpoch  int64
	Generation   int32
	ProtocolType string
	Members      int32
	EmptySince   int64 // Absent while it has members

	GenerationEpoch int64 // Epoch when Generation was written; 0 before any was

	Sequence int64 // of the last write, once the group has had member rows; each write names the one before
	Consumer bool  // it is of the consumer type (KIP-848): its members are rows, and Generation is its epoch
	Share    bool  // it is of the share type (KIP-932): like Consumer, but with SharePartitions instead of offsets
}

// GroupOffset is how far a group has read one partition. It outlives the partition until
// expire-offsets removes it.
type GroupOffset struct {
	Offset      int64 // of the next record to read
	LeaderEpoch int32
	Metadata    string
	CommittedAt int64

	// GroupEpoch and Sequence are those of the commit that wrote the row.
	GroupEpoch int64
	Sequence   int64

	// UnreadSince is a time before which the record at Offset was not appended; 0 if none is known. Merging
	// forgets the times of single batches, so the commit notes it.
	UnreadSince int64

	Source SourceOffset
}

// groupOffsetKey names one partition of one group.
type groupOffsetKey struct {
	group uint64
	log   LogKey
}
