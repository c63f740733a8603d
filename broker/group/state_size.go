package group

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Memory limits for members, their metadata and their assignments.
const (
	maxGroupBytes = 64 << 20
	// maxTermBytes limits the members of all groups together. Above the limit, only members of up to smallMemberBytes may join.
	maxTermBytes     = 256 << 20
	smallMemberBytes = 4 << 10
)

// maxStateBytes returns the size limit of a stored state. The state must fit in a Raft log entry together with the names in the request,
// and must fit in a request as base64.
func (c *Coordinator) maxStateBytes() int {
	entry := min(c.limits.EntryBytes, c.limits.RequestBytes*3/4)
	return max(entry-16<<10, entry/2)
}

// maxProfileBytes returns how many bytes of a member's row may hold the names and the subscription. The rest is for the partitions.
func (c *Coordinator) maxProfileBytes() int { return c.maxStateBytes() * 2 / 5 }

// pack encodes a state to fit in a Raft log entry. pack tries the plain encoding, then compression, and finally an outline, in which case
// whole is false. The members of a group have nearly identical metadata, which compresses to little more than one copy.
func (c *Coordinator) pack(s *storedGroup) (state []byte, whole bool) {
	if state = s.encode(); len(state) <= c.maxStateBytes() {
		return state, true
	}
	if state = compress(state); len(state) <= c.maxStateBytes() {
		return state, true
	}
	return s.outline().encode(), false
}

// outline returns a copy of the state without metadata and assignments. From an outline, the next coordinator knows which members to wait
// for, and starts a rebalance.
func (s *storedGroup) outline() *storedGroup {
	o := *s
	o.Outline = true
	o.Rebalancing = true
	o.Members = slices.Clone(s.Members)
	for i := range o.Members {
		m := &o.Members[i]
		m.Assignment = nil
		m.Protocols = slices.Clone(m.Protocols)
		for j := range m.Protocols {
			m.Protocols[j].Metadata = nil
		}
	}
	return &o
}

// zstdMagic is the prefix of a compressed state. A plain state begins with a msgpack array header.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

func compress(state []byte) []byte {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		panic(err) // the options are constant
	}
	return encoder.EncodeAll(state, nil)
}

// decompress decompresses a state. A plain state is returned unchanged.
func decompress(state []byte) ([]byte, error) {
	if !bytes.HasPrefix(state, zstdMagic) {
		return state, nil
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(3*maxGroupBytes))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	plain, err := decoder.DecodeAll(state, nil)
	if err != nil {
		return nil, fmt.Errorf("compressed state of %d bytes: %w", len(state), err)
	}
	return plain, nil
}
