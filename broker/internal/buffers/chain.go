package buffers

import "slices"

// partOverhead is what a chain needs for a part: its slice and its end.
const partOverhead = 32

// chainOverhead is about what a Chain and its map take, and bufferOverhead what a Buffer and its entry in that map take.
const chainOverhead, bufferOverhead = 256, 72

// Chain is a sequence of bytes whose parts lie in buffers, which it holds until its own last holder has released it.
type Chain struct {
	parts   [][]byte
	ends    []int64 // the offset after each part
	buffers map[*Buffer]struct{}
	memory  int64
	holders holders
}

// NewChain returns an empty chain that the caller holds.
func NewChain() *Chain { return &Chain{buffers: map[*Buffer]struct{}{}} }

// Chain turns the caller's hold of a buffer into that of a chain with its bytes.
func (b *Buffer) Chain() *Chain {
	c := NewChain()
	c.Append(b.bytes, b)
	b.Release()
	return c
}

// Append adds a part that lies in a buffer. It must not be called once the chain is shared.
func (c *Chain) Append(part []byte, in *Buffer) {
	c.ends = append(c.ends, c.Size()+int64(len(part)))
	c.parts = append(c.parts, part)
	c.memory += partOverhead
	if _, held := c.buffers[in]; !held {
		in.Hold()
		c.buffers[in] = struct{}{}
		c.memory += in.memory()
	}
}

// Size returns the number of bytes.
func (c *Chain) Size() int64 {
	if len(c.ends) == 0 {
		return 0
	}
	return c.ends[len(c.ends)-1]
}

// Memory returns how many bytes the chain keeps from being reused, including those of its buffers that are no part of it.
func (c *Chain) Memory() int64 { return c.memory }

// Footprint returns Memory plus the size of the chain's own structures, which exceeds that of a small content.
func (c *Chain) Footprint() int64 {
	return c.memory + chainOverhead + bufferOverhead*int64(len(c.buffers))
}

// FootprintOf returns the Footprint of a chain that consists of one new buffer.
func FootprintOf(size int64) int64 {
	return Capacity(size) + partOverhead + chainOverhead + bufferOverhead
}

// Range returns the parts of a range within the chain. They are valid while the caller holds it.
func (c *Chain) Range(from, size int64) (parts [][]byte) {
	i, _ := slices.BinarySearch(c.ends, from+1)
	for to := from + size; from < to; i++ {
		begin := c.ends[i] - int64(len(c.parts[i]))
		end := min(to, c.ends[i])
		parts = append(parts, slices.Clip(c.parts[i][from-begin:end-begin]))
		from = end
	}
	return parts
}

// Hold adds a holder. The chain must be held already.
func (c *Chain) Hold() { c.holders.add() }

// Release removes a holder. It does nothing to a nil chain.
func (c *Chain) Release() {
	if c == nil || !c.holders.remove() {
		return
	}
	for b := range c.buffers {
		b.Release()
	}
}
