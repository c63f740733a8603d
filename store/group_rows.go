package store

import "encoding/binary"

// The last byte of a group's row, for the types that have one.
const shareGroupMark, streamsGroupMark = 1, 2

// appendGroup encodes a payload of the table groups.
func appendGroup(b []byte, g *Group) []byte {
	b = binary.AppendUvarint(b, g.ID)
	b = binary.AppendVarint(b, g.Epoch)
	b = binary.AppendVarint(b, int64(g.BrokerID))
	b = binary.AppendVarint(b, g.BrokerEpoch)
	b = binary.AppendVarint(b, int64(g.Generation))
	b = appendString(b, g.ProtocolType)
	b = binary.AppendVarint(b, int64(g.Members))
	b = binary.AppendVarint(b, g.EmptySince)
	b = binary.AppendVarint(b, g.GenerationEpoch)
	// A sequence of 0 is omitted, so that the row stays as earlier releases wrote it. Before a mark the sequence is always written,
	// because the decoder would otherwise read the mark as the sequence.
	hasMark := g.Share || g.Streams
	if g.Sequence != 0 || hasMark {
		b = appendBool(binary.AppendVarint(b, g.Sequence), g.Consumer)
	}
	switch {
	case g.Share:
		b = append(b, shareGroupMark)
	case g.Streams:
		b = append(b, streamsGroupMark)
	}
	return b
}

// decodeGroup reverses appendGroup. Optional trailing fields that the row lacks keep their zero values.
func decodeGroup(key, payload []byte) (Group, error) {
	r := rowReader{buf: payload}
	g := Group{
		ID: r.uint(), Epoch: r.int(), BrokerID: int32(r.int()), BrokerEpoch: r.int(), Generation: int32(r.int()), ProtocolType: r.string(),
		Members: int32(r.int()), EmptySince: r.int(), GenerationEpoch: r.int(),
	}
	if len(r.buf) > 0 {
		g.Sequence = r.int()
		g.Consumer = r.byte() == 1
	}
	if len(r.buf) > 0 {
		mark := r.byte()
		g.Share = mark == shareGroupMark
		g.Streams = mark == streamsGroupMark
	}
	return g, r.done(bucketGroups, key)
}

// appendGroupOffset encodes a payload of the table group_offsets or pending_offsets.
func appendGroupOffset(b []byte, o *GroupOffset) []byte {
	b = binary.AppendVarint(b, o.Offset)
	b = binary.AppendVarint(b, int64(o.LeaderEpoch))
	b = appendString(b, o.Metadata)
	b = binary.AppendVarint(b, o.CommittedAt)
	b = binary.AppendVarint(b, o.GroupEpoch)
	b = binary.AppendVarint(b, o.Sequence)
	if o.UnreadSince != 0 || o.Source.Tracked { // omitted otherwise, as earlier releases wrote the row
		b = binary.AppendVarint(b, o.CommittedAt-o.UnreadSince)
	}
	if o.Source.Tracked {
		b = appendSourceOffset(b, &o.Source)
	}
	return b
}

// decodeGroupOffset reverses appendGroupOffset. Optional trailing fields that the row lacks keep their zero values.
func decodeGroupOffset(key, payload []byte) (GroupOffset, error) {
	r := rowReader{buf: payload}
	o := GroupOffset{
		Offset: r.int(), LeaderEpoch: int32(r.int()), Metadata: r.string(),
		CommittedAt: r.int(), GroupEpoch: r.int(), Sequence: r.int(),
	}
	if len(r.buf) > 0 {
		o.UnreadSince = o.CommittedAt - r.int()
	}
	if len(r.buf) > 0 {
		o.Source = readSourceOffset(&r)
	}
	return o, r.done(bucketGroupOffsets, key)
}
