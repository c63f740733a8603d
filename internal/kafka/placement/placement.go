// Package placement puts every partition at a position on one line. Brokers lead and merge equal ranges of that line,
// so the partitions that one of them writes into an object are those that its peers in other zones read from it.
package placement

import (
	"encoding/binary"
	"math/bits"
)

// Position spaces the partitions of a topic evenly, from a start that depends on its id. So equal ranges get the same
// number of them, give or take one, however few they are. It wraps around at the end of the line.
func Position(topic [16]byte, partition int32, partitions int64) uint64 {
	start := Mix(binary.LittleEndian.Uint64(topic[:8]) ^ Mix(binary.LittleEndian.Uint64(topic[8:])))
	n := uint64(max(partitions, 1))
	distance, _ := bits.Div64(uint64(partition)%n, 0, n)
	return start + distance
}

// Range returns which of n equal ranges holds a position, counted from 0.
func Range(position uint64, n int) int {
	i, _ := bits.Mul64(position, uint64(n))
	return int(i)
}

// Mix spreads every bit of x over all others (the finalizer of SplitMix64).
func Mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
