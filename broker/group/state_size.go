package group

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/cpnode/cpnode/ops"
)

// What groups may hold in memory: members with their metadata, and assignments.
const (
	maxGroupBytes = 64 << 20
	// maxTermBytes is for the members of all groups. Beyond it only members of up to smallMemberBytes may join.
	maxTermBytes     = 256 << 20
	smallMemberBytes = 4 << 10
)

// maxStateBytes bounds a stored state: it must fit into a log entry with its names, and as base64 into a request.
func (c *Coordinator) maxStateBytes() int {
	entry := min(c.limits.EntryBytes, c.limits.RequestBytes*3/4)
	return max(entry-16<<10, entry/2)
}

// maxProfileBytes of a member's row are for its names and subscription, the rest for its partitions.
func (c *Coordinator) maxProfileBytes() int { return c.maxStateBytes() * 2 / 5 }

// pack encodes a state so that it fits a log entry: plain, else compressed, else as an outline. The members of a group have
// nearly identical metadata, which compresses to little more than one copy.
func (c *Coordinator) pack(s *storedGroup) (state []byte, whole bool) {
	if state = s.encode(); len(state) <= c.maxStateBytes() {
		return state, true
	}
	if c.featureLevel() >= ops.KafkaLevel { // every possible next coordinator can read it
		if state = compress(state); len(state) <= c.maxStateBytes() {
			return state, true
		}
	}
	return s.outline().encode(), false
}

// outline is the state without metadata and assignments. The next coordinator knows from it whom to wait for,
// and rebalances.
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

// zstdMagic begins a compressed state. A plain one begins with the header of an array.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

func compress(state []byte) []byte {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		panic(err) // the options are constant
	}
	return encoder.EncodeAll(state, nil)
}

// decompress returns a plain state as it is.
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
