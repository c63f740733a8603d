package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Status is the code of a status in a StreamsGroupHeartbeat response.
type Status = int8

// Kafka's statuses.
const (
	StaleTopology Status = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// Problem is a status with its explanation.
type Problem = kmsg.StreamsGroupHeartbeatResponseStatus

// Layout is the result of resolving a topology against the topics that exist at one moment.
type Layout struct {
	// Problem is nil if the tasks can be assigned.
	Problem *Problem
	// Tasks holds the task count of each subtopology. Tasks is nil if a source topic is missing, or a topic has the wrong partition count.
	Tasks []int32
	// Partitions holds each topic's partition count, which for an internal topic is the required count. The map is nil whenever Tasks is.
	Partitions map[string]int32
	// Missing lists the internal topics to create, with their partition counts.
	Missing []kmsg.TopicInfo
}

// Has reports whether the layout has the given problem.
func (l *Layout) Has(status Status) bool { return l.Problem != nil && l.Problem.StatusCode == status }

func failed(status Status, format string, args ...any) *Layout {
	return &Layout{Problem: &Problem{StatusCode: status, StatusDetail: fmt.Sprintf(format, args...)}}
}

// Resolve computes the topology's layout. existing maps each existing topic to its partition count. Resolve derives the partition counts of
// the repartition topics, and aligns the counts of joined topics. Each subtopology then gets one task for each partition of its largest
// input, and its changelog topics get a partition for each task. The first problem that is found ends the computation.
func (t *Topology) Resolve(existing map[string]int32) *Layout {
	counts := t.repartitionCounts(func(name string) int32 { return existing[name] })
	// An existing repartition topic keeps its partition count if another input has the same count.
	t.keepExistingCounts(counts, existing)
	var missing []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].SourceTopics {
			if counts[name] = existing[name]; counts[name] == 0 {
				missing = append(missing, name)
			}
		}
	}
	if len(missing) > 0 {
		return failed(MissingSourceTopics, "These source topics do not exist: %s.", List(missing))
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, g := range s.CopartitionGroups {
			if err := copartition(s, &g, counts); err != nil {
				return failed(IncorrectlyPartitionedTopics, "%v", err)
			}
		}
	}
	l := &Layout{Partitions: counts}
	total := 0
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		tasks := widestInput(s, func(name string) int32 { return counts[name] })
		for _, info := range s.StateChangelogTopics {
			if _, isInput := t.readers[info.Topic]; !isInput { // a table may use its source topic as its changelog
				counts[info.Topic] = max(counts[info.Topic], tasks)
			}
		}
		l.Tasks = append(l.Tasks, tasks)
		total += int(tasks)
	}
	if total > MaxTasks {
		return failed(IncorrectlyPartitionedTopics,
			"The topics result in %d tasks, more than %d; use fewer partitions, or split the application.", total, MaxTasks)
	}
	return t.checkInternalTopics(l, existing)
}

// repartitionCounts returns the partition count of each repartition topic. A topic without a fixed count gets the highest count among the
// inputs of the subtopology that writes to the topic. Subtopologies can form a cycle, as in a foreign-key join, so inputs whose count is
// not yet known are ignored. A topic whose count cannot be derived gets 0. ofSource returns the partition count of a source topic.
func (t *Topology) repartitionCounts(ofSource func(name string) int32) map[string]int32 {
	counts := map[string]int32{}
	for i := range t.Subtopologies {
		for _, info := range t.Subtopologies[i].RepartitionSourceTopics {
			counts[info.Topic] = info.NumPartitions
		}
	}
	known := func(name string) int32 {
		if n, isRepartition := counts[name]; isRepartition {
			return n
		}
		return ofSource(name)
	}
	done := make([]bool, len(t.Subtopologies))
	for progress := true; progress; {
		progress = false
		for i := range t.Subtopologies {
			if done[i] {
				continue
			}
			s := &t.Subtopologies[i]
			widest := widestInput(s, known)
			done[i] = widest > 0
			progress = progress || done[i]
			for _, name := range s.RepartitionSinkTopics {
				if n, isRead := counts[name]; isRead && n == 0 {
					counts[name] = widest
				}
			}
		}
	}
	return counts
}

// keepExistingCounts lets an existing repartition topic without a fixed partition count keep its count, if another input of the topology
// has the same count. In Kafka, the input from which such a topic derives its count depends on the protocol and on the iteration order of a
// hash table. An application that comes from the classic protocol or from another cluster may therefore have either count, and both work. A
// count that matches no input indicates that a source topic has been expanded.
func (t *Topology) keepExistingCounts(counts, existing map[string]int32) {
	origins := map[int32]bool{}
	var flexible []string
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.SourceTopics {
			origins[existing[name]] = true
		}
		for _, info := range s.RepartitionSourceTopics {
			origins[info.NumPartitions] = true
			if info.NumPartitions == 0 {
				flexible = append(flexible, info.Topic)
			}
		}
	}
	for _, name := range flexible {
		if has := existing[name]; has > 0 && origins[has] {
			counts[name] = has
		}
	}
}

// widestInput returns the highest partition count among the topics that a subtopology reads.
func widestInput(s *Subtopology, partitions func(name string) int32) (widest int32) {
	for _, name := range s.SourceTopics {
		widest = max(widest, partitions(name))
	}
	for _, info := range s.RepartitionSourceTopics {
		widest = max(widest, partitions(info.Topic))
	}
	return widest
}

// copartition gives the topics of a join the same partition count. Source topics, and repartition topics with a fixed count, must already
// agree. If the join has no such topics, the highest count is used.
func copartition(s *Subtopology, g *copartitionGroup, counts map[string]int32) error {
	var fixed, flexible []string
	for _, i := range g.SourceTopics {
		fixed = append(fixed, s.SourceTopics[i])
	}
	for _, i := range g.RepartitionSourceTopics {
		if info := &s.RepartitionSourceTopics[i]; info.NumPartitions > 0 {
			fixed = append(fixed, info.Topic)
		} else {
			flexible = append(flexible, info.Topic)
		}
	}
	var common int32
	for _, name := range flexible {
		common = max(common, counts[name])
	}
	for _, name := range fixed {
		if common = counts[fixed[0]]; counts[name] != common {
			return fmt.Errorf("topics that are joined must have the same number of partitions, but %s has %d and %s has %d",
				fixed[0], common, name, counts[name])
		}
	}
	for _, name := range flexible {
		counts[name] = common
	}
	return nil
}

// checkInternalTopics adds the missing internal topics to a layout. An internal topic with the wrong partition count fails the layout,
// because the records are not in the partitions where the tasks expect them.
func (t *Topology) checkInternalTopics(l *Layout, existing map[string]int32) *Layout {
	missing := map[string]kmsg.TopicInfo{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, info := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			info.NumPartitions = l.Partitions[info.Topic]
			switch has := existing[info.Topic]; has {
			case info.NumPartitions:
			case 0:
				missing[info.Topic] = info
			default:
				return failed(IncorrectlyPartitionedTopics,
					"The internal topic %s has %d partitions, but the topology needs %d; reset the application.",
					info.Topic, has, info.NumPartitions)
			}
		}
	}
	names := slices.Sorted(maps.Keys(missing))
	for _, name := range names {
		l.Missing = append(l.Missing, missing[name])
	}
	if len(names) > 0 {
		l.Problem = failed(MissingInternalTopics, "These internal topics do not exist yet: %s.", List(names)).Problem
	}
	return l
}

// maxListed limits the names in a status, because the status is repeated in every heartbeat response.
const maxListed = 3

// List formats names for a status: the first few in sorted order, followed by the number of the others.
func List(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) <= maxListed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
}
