// Package partition has sets of partitions: what a member of a group holds, must give up, or should have.
//
// A [Set] is sorted and never changed, so the coordinator shares it with writes and assignments that run outside its lock.
package partition

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Topic is identified by its id. Members of the classic protocol go by its name.
type Topic struct {
	ID   store.TopicID
	Name string
}

// Partition is one partition of a set.
type Partition struct {
	Topic  *Topic
	Number int32
	// Since is the epoch from which on its member has held it; it takes no part in comparisons.
	Since int32
}

// Log identifies the partition.
func (p Partition) Log() ops.LogRef { return ops.LogRef{TopicID: p.Topic.ID, Partition: p.Number} }

// Compare orders by topic id and number.
func Compare(a, b Partition) int {
	if a.Topic != b.Topic && a.Topic.ID != b.Topic.ID {
		return bytes.Compare(a.Topic.ID[:], b.Topic.ID[:])
	}
	return cmp.Compare(a.Number, b.Number)
}

// Set is distinct partitions in the order of Compare.
type Set []Partition

// Of sorts partitions in place, and removes repeated ones.
func Of(partitions []Partition) Set {
	slices.SortFunc(partitions, Compare)
	return slices.CompactFunc(partitions, same)
}

func same(a, b Partition) bool { return Compare(a, b) == 0 }

// Equal reports whether both have the same partitions.
func (s Set) Equal(other Set) bool { return slices.EqualFunc(s, other, same) }

// Find returns the set's own entry of a partition.
func (s Set) Find(log ops.LogRef) (Partition, bool) {
	i, ok := slices.BinarySearchFunc(s, log, func(p Partition, log ops.LogRef) int { return p.Log().Compare(log) })
	if !ok {
		return Partition{}, false
	}
	return s[i], true
}

// Diff splits two sets into their intersection and their differences. The entries of both are a's.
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

// Union joins two sets that share no partition.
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

// Numbers are those of the partitions of one topic.
func (s Set) Numbers() []int32 {
	numbers := make([]int32, len(s))
	for i, p := range s {
		numbers[i] = p.Number
	}
	return numbers
}
