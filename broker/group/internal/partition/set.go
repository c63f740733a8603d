// Package partition provides sets of partitions, such as the partitions that a group member holds, must revoke, or should have.
//
// A [Set] is sorted and immutable, so the coordinator can share a Set with writes and assignors that run outside the lock.
package partition

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Topic is identified by its id. Members that use the classic protocol refer to a topic by name.
type Topic struct {
	ID   store.TopicID
	Name string
}

// Partition is one partition of a set.
type Partition struct {
	Topic  *Topic
	Number int32
	// Since is the member epoch at which the member got the partition. Comparisons ignore Since.
	Since int32
}

// Log returns the topic id and the partition number.
func (p Partition) Log() ops.LogRef { return ops.LogRef{TopicID: p.Topic.ID, Partition: p.Number} }

// Compare orders partitions by topic id, and then by number.
func Compare(a, b Partition) int {
	if a.Topic != b.Topic && a.Topic.ID != b.Topic.ID {
		return bytes.Compare(a.Topic.ID[:], b.Topic.ID[:])
	}
	return cmp.Compare(a.Number, b.Number)
}

// Set is a list of distinct partitions in the order of Compare.
type Set []Partition

// Of returns partitions as a Set. The slice is sorted and deduplicated in place.
func Of(partitions []Partition) Set {
	slices.SortFunc(partitions, Compare)
	return slices.CompactFunc(partitions, same)
}

func same(a, b Partition) bool { return Compare(a, b) == 0 }

// Equal reports whether both sets have the same partitions.
func (s Set) Equal(other Set) bool { return slices.EqualFunc(s, other, same) }

// Find returns the set's entry for a partition, and whether the entry exists.
func (s Set) Find(log ops.LogRef) (Partition, bool) {
	i, ok := slices.BinarySearchFunc(s, log, func(p Partition, log ops.LogRef) int { return p.Log().Compare(log) })
	if !ok {
		return Partition{}, false
	}
	return s[i], true
}

// Diff splits two sets into their intersection and their differences. The entries of the intersection are taken from a.
func Diff(a, b Set) (both, onlyA, onlyB Set) {
	for len(a) > 0 && len(b) > 0 {
		switch order := Compare(a[0], b[0]); {
		case order < 0:
			onlyA = append(onlyA, a[0])
			a = a[1:]
		case order > 0:
			onlyB = append(onlyB, b[0])
			b = b[1:]
		default:
			both = append(both, a[0])
			a = a[1:]
			b = b[1:]
		}
	}
	return both, append(onlyA, a...), append(onlyB, b...)
}

// Union merges two disjoint sets.
func Union(a, b Set) Set {
	all := make(Set, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if Compare(a[0], b[0]) > 0 {
			a, b = b, a
		}
		all = append(all, a[0])
		a = a[1:]
	}
	return append(append(all, a...), b...)
}

// Topics yields each topic with its partitions.
func (s Set) Topics() iter.Seq2[*Topic, Set] {
	return func(yield func(*Topic, Set) bool) {
		for rest := s; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Topic.ID == rest[0].Topic.ID {
				n++
			}
			if !yield(rest[0].Topic, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// Numbers returns the partition numbers of a set that has only one topic.
func (s Set) Numbers() []int32 {
	numbers := make([]int32, len(s))
	for i, p := range s {
		numbers[i] = p.Number
	}
	return numbers
}
