// Package topology represents the topology that a Kafka Streams application sends to its group (KIP-1071): the subtopologies, and the
// topics that they read and write.
//
// [New] validates a [Topology], which is immutable afterwards. [Topology.Resolve] compares the topology with the existing topics, and
// returns a [Layout]: the task counts, the missing internal topics, or another problem. The package does no I/O.
package topology

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// The limits of one application.
const (
	MaxSubtopologies = 2000
	MaxTasks         = 100_000
	maxIDBytes       = 100 // the length of a subtopology id; Kafka Streams uses numbers as ids
)

// Subtopology is a part of a topology that has its own tasks.
type Subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

type copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup

// Topology is a valid topology. Callers must not change its fields.
type Topology struct {
	Epoch int32
	// Subtopologies is sorted by id, so that numeric ids are in ascending order.
	Subtopologies []Subtopology
	// Topics lists all topics of the topology, sorted.
	Topics []string

	byID    map[string]int
	readers map[string]int // the subtopology that reads each source topic and repartition topic
	encoded []byte
}

// New validates the topology of a request, as far as possible without knowing which topics exist. The encoded topology may be at most
// maxBytes long.
func New(r *kmsg.StreamsGroupHeartbeatRequestTopology, maxBytes int) (*Topology, error) {
	if len(r.Subtopologies) > MaxSubtopologies {
		return nil, fmt.Errorf("it has %d subtopologies, more than %d; split the application", len(r.Subtopologies), MaxSubtopologies)
	}
	t := &Topology{Epoch: r.Epoch, byID: map[string]int{}, readers: map[string]int{}, Topics: TopicsOf(r)}
	for i := range r.Subtopologies {
		t.Subtopologies = append(t.Subtopologies, canonical(&r.Subtopologies[i]))
	}
	// Shorter ids come first, so that numeric ids are in numeric order: "2" before "10".
	slices.SortFunc(t.Subtopologies, func(a, b Subtopology) int {
		return cmp.Or(cmp.Compare(len(a.SubtopologyID), len(b.SubtopologyID)), cmp.Compare(a.SubtopologyID, b.SubtopologyID))
	})
	// The wire format of a request version never changes, and so serves as the stored form.
	stored := kmsg.StreamsGroupHeartbeatRequest{
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: t.Epoch, Subtopologies: t.Subtopologies},
	}
	if t.encoded = stored.AppendTo(nil); len(t.encoded) > maxBytes {
		return nil, fmt.Errorf("it takes %d bytes, more than %d; split the application", len(t.encoded), maxBytes)
	}
	for i := range t.Subtopologies {
		if err := t.index(i); err != nil {
			return nil, fmt.Errorf("subtopology %.100q: %w", t.Subtopologies[i].SubtopologyID, err)
		}
	}
	if err := t.checkRepartitionTopics(); err != nil {
		return nil, err
	}
	return t, nil
}

// Decode is the inverse of Encoded.
func Decode(data []byte) (*Topology, error) {
	var stored kmsg.StreamsGroupHeartbeatRequest
	if err := stored.ReadFrom(data); err != nil || stored.Topology == nil {
		return nil, errors.New("the topology is truncated")
	}
	return New(stored.Topology, len(data))
}

// Encoded returns the stored form, which the caller must not change.
func (t *Topology) Encoded() []byte { return t.encoded }

// Equal reports whether two topologies are equal, ignoring the order of subtopologies, changelog topics and topic configs.
func (t *Topology) Equal(other *Topology) bool { return bytes.Equal(t.encoded, other.encoded) }

// Index returns the position of a subtopology.
func (t *Topology) Index(id string) (int, bool) {
	i, ok := t.byID[id]
	return i, ok
}

// Reader returns the position of the subtopology whose tasks read a topic.
func (t *Topology) Reader(topic string) (int, bool) {
	i, ok := t.readers[topic]
	return i, ok
}

// Inputs returns the source topics and the repartition topics that a subtopology reads.
func Inputs(s *Subtopology) []string {
	names := slices.Clone(s.SourceTopics)
	for _, info := range s.RepartitionSourceTopics {
		names = append(names, info.Topic)
	}
	return names
}

// TopicsOf returns all topics that the topology of a request names, sorted.
func TopicsOf(r *kmsg.StreamsGroupHeartbeatRequestTopology) []string {
	names := map[string]bool{}
	for i := range r.Subtopologies {
		s := &r.Subtopologies[i]
		for _, name := range slices.Concat(Inputs(s), s.RepartitionSinkTopics) {
			names[name] = true
		}
		for _, info := range s.StateChangelogTopics {
			names[info.Topic] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// CheckNames returns an error for the first topic that no application may use.
func CheckNames(topics []string) error {
	for _, name := range topics {
		if ops.CheckTopicName(name) != nil {
			return fmt.Errorf("%.300q is not the name of a topic", name)
		}
		if name == topicname.Offsets || topicname.IsReserved(name) {
			return fmt.Errorf("%s is an internal topic of Kafka, which an application cannot use", name)
		}
	}
	return nil
}

// canonical copies a subtopology into a normal form, so that Equal can compare topologies by their encodings. The copy has no unknown
// tagged fields, and its lists are sorted. The source topics and the repartition source topics keep their order, because copartition groups
// refer to these topics by index.
func canonical(s *Subtopology) Subtopology {
	c := Subtopology{
		SubtopologyID:           s.SubtopologyID,
		SourceTopics:            s.SourceTopics,
		RepartitionSinkTopics:   slices.Sorted(slices.Values(s.RepartitionSinkTopics)),
		RepartitionSourceTopics: canonicalTopics(s.RepartitionSourceTopics),
		StateChangelogTopics:    canonicalTopics(s.StateChangelogTopics),
	}
	slices.SortFunc(c.StateChangelogTopics, func(a, b kmsg.TopicInfo) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, g := range s.CopartitionGroups {
		c.CopartitionGroups = append(c.CopartitionGroups, copartitionGroup{
			SourceTopics:            slices.Sorted(slices.Values(g.SourceTopics)),
			RepartitionSourceTopics: slices.Sorted(slices.Values(g.RepartitionSourceTopics)),
		})
	}
	return c
}

// canonicalTopics copies topics without their unknown tagged fields, and sorts each topic's configs by key. The topics keep their order.
func canonicalTopics(topics []kmsg.TopicInfo) (all []kmsg.TopicInfo) {
	for _, info := range topics {
		c := kmsg.TopicInfo{Topic: info.Topic, NumPartitions: info.NumPartitions, ReplicationFactor: info.ReplicationFactor}
		for _, config := range info.Configs {
			c.Configs = append(c.Configs, kmsg.TopicInfoConfig{Key: config.Key, Value: config.Value})
		}
		slices.SortStableFunc(c.Configs, func(a, b kmsg.TopicInfoConfig) int { return cmp.Compare(a.Key, b.Key) })
		all = append(all, c)
	}
	return all
}

// index checks one subtopology, and records its position by id and by input topic.
func (t *Topology) index(i int) error {
	s := &t.Subtopologies[i]
	inputs := Inputs(s)
	_, repeated := t.byID[s.SubtopologyID]
	switch {
	case repeated:
		return errors.New("its id is used twice")
	case len(s.SubtopologyID) > maxIDBytes:
		return fmt.Errorf("its id is longer than %d bytes", maxIDBytes)
	case len(inputs) == 0:
		return errors.New("it reads no topic")
	}
	t.byID[s.SubtopologyID] = i
	for _, name := range inputs {
		t.readers[name] = i
	}
	for _, info := range s.StateChangelogTopics {
		if info.NumPartitions != 0 {
			return fmt.Errorf("the changelog topic %s must leave its number of partitions at 0, not %d", info.Topic, info.NumPartitions)
		}
	}
	for _, info := range s.RepartitionSourceTopics {
		if info.NumPartitions < 0 {
			return fmt.Errorf("the repartition topic %s cannot have %d partitions", info.Topic, info.NumPartitions)
		}
	}
	for _, g := range s.CopartitionGroups {
		if !within(g.SourceTopics, len(s.SourceTopics)) || !within(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return errors.New("a copartition group has the index of a topic that it does not read")
		}
	}
	return nil
}

func within(indexes []int16, length int) bool {
	return !slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= length })
}

// checkRepartitionTopics verifies that a partition count can be derived for each repartition topic. The result depends only on the paths
// that lead to the topic, not on the actual counts.
func (t *Topology) checkRepartitionTopics() error {
	counts := t.repartitionCounts(func(string) int32 { return 1 })
	for i := range t.Subtopologies {
		for _, info := range t.Subtopologies[i].RepartitionSourceTopics {
			if counts[info.Topic] == 0 {
				return fmt.Errorf("no path leads from a source topic to the repartition topic %s", info.Topic)
			}
		}
	}
	return nil
}
