// Package task represents the tasks of streams groups (KIP-1071).
//
// A task is a partition of a subtopology, and a member holds a task in a [Role]. Each pair of a subtopology and a role is represented as a
// pseudo-topic. A member's tasks therefore form a [partition.Set], and are stored, revoked and granted like a consumer's partitions.
package task

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/ops"
)

// Role is what a member does with a task. The numeric values are persisted.
type Role byte

// An Active task processes records. A Standby task keeps a copy of the state. Members may report Warmup tasks, but the coordinator never
// assigns any.
const (
	Active Role = iota
	Standby
	Warmup
)

// Topic returns the pseudo-topic of a subtopology in a role. The name is the subtopology id, and the topic id has this layout:
//
//	| role 1 | the start of the name's SHA-256 15 |
func Topic(subtopology string, role Role) *partition.Topic {
	t := &partition.Topic{Name: subtopology}
	sum := sha256.Sum256([]byte(subtopology))
	t.ID[0] = byte(role)
	copy(t.ID[1:], sum[:])
	return t
}

// RoleOf returns the role in which a task is held.
func RoleOf(p partition.Partition) Role { return Role(p.Topic.ID[0]) }

// In returns the identifier of the same task in the given role.
func In(role Role, p partition.Partition) ops.LogRef {
	log := p.Log()
	log.TopicID[0] = byte(role)
	return log
}

// Parse returns the tasks of a request as one set.
func Parse(active, standby, warmup []kmsg.TaskIDs) partition.Set {
	var all []partition.Partition
	for role, tasks := range [][]kmsg.TaskIDs{Active: active, Standby: standby, Warmup: warmup} {
		for _, ids := range tasks {
			t := Topic(ids.SubtopologyID, Role(role))
			for _, number := range ids.Partitions {
				all = append(all, partition.Partition{Topic: t, Number: number})
			}
		}
	}
	return partition.Of(all)
}

// IDs returns the tasks that a set has in one role, by subtopology. The result is never nil, which would mean "unchanged".
func IDs(s partition.Set, role Role) []kmsg.TaskIDs {
	ids := []kmsg.TaskIDs{}
	for t, tasks := range s.Topics() {
		if RoleOf(tasks[0]) == role {
			ids = append(ids, kmsg.TaskIDs{SubtopologyID: t.Name, Partitions: tasks.Numbers()})
		}
	}
	slices.SortFunc(ids, func(a, b kmsg.TaskIDs) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) })
	return ids
}

// Promotions finds the standby tasks that become active tasks. promoted holds the standby tasks in the set tasks that are active tasks in
// the set to, and others holds the rest of tasks. For example, if tasks has standby 0_1 and to has active 0_1, standby 0_1 is promoted.
func Promotions(tasks, to partition.Set) (promoted, others partition.Set) {
	for _, p := range tasks {
		if _, isActive := to.Find(In(Active, p)); isActive && RoleOf(p) == Standby {
			promoted = append(promoted, p)
		} else {
			others = append(others, p)
		}
	}
	return promoted, others
}
