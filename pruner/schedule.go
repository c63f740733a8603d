package pruner

import (
	"container/heap"
	"context"
	"maps"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// schedule holds the time of the next retention check of every partition that has a retention limit. It learns of
// changes by listing the topics, and reads a topic's partitions only when their number has changed. One goroutine uses
// it.
type schedule struct {
	plane      RetentionControlPlane
	pageTopics int64 // topics per page of a listing
	interval   time.Duration
	random     func() float64

	topics     map[store.TopicID]*topic
	due        checkHeap
	tiered     map[scheduledPartition]bool // partitions with older records in another tier
	generation uint64                      // counts the refreshes, to find topics that the latest one did not list
}

// topic is a topic that has a retention limit.
type topic struct {
	id         store.TopicID
	policy     policy
	partitions int64          // the number of partitions when they were last read; -1 to read them again
	known      map[int32]bool // partitions that have a check scheduled
	generation uint64         // of the last refresh that listed the topic
	removed    bool           // no longer enforced; its checks are dropped when they become due
}

// scheduledPartition identifies a partition of a schedule.
type scheduledPartition struct {
	topic     *topic
	partition int32
}

// retentionCheck is the next scheduled check of one partition.
type retentionCheck struct {
	at        time.Time
	topic     *topic
	partition int32
}

// checkHeap implements heap.Interface, with the earliest check first.
type checkHeap []retentionCheck

func (t checkHeap) Len() int           { return len(t) }
func (t checkHeap) Less(i, j int) bool { return t[i].at.Before(t[j].at) }
func (t checkHeap) Swap(i, j int)      { t[i], t[j] = t[j], t[i] }
func (t *checkHeap) Push(x any)        { *t = append(*t, x.(retentionCheck)) }
func (t *checkHeap) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last] = retentionCheck{}
	*t = (*t)[:last]
	return x
}

func newSchedule(plane RetentionControlPlane, pageTopics int, interval time.Duration, random func() float64) *schedule {
	return &schedule{
		plane: plane, pageTopics: int64(pageTopics), interval: interval, random: random,
		topics: map[store.TopicID]*topic{}, tiered: map[scheduledPartition]bool{},
	}
}

// refresh lists all topics. It schedules new partitions, updates changed policies, and removes topics that are deleted,
// are being migrated, or no longer have a retention limit.
func (s *schedule) refresh(ctx context.Context, now time.Time) error {
	s.generation++
	request := ops.ListTopicsRequest{Limit: s.pageTopics}
	for {
		page, err := s.plane.ListTopics(ctx, &request)
		if err != nil {
			return err
		}
		for i := range page.Topics {
			if err := s.refreshTopic(ctx, &page.Topics[i], now); err != nil {
				return err
			}
		}
		request.After = page.Next
		if page.Next == "" {
			break
		}
	}
	for id, t := range s.topics {
		if t.generation != s.generation {
			t.removed = true
			delete(s.topics, id)
		}
	}
	maps.DeleteFunc(s.tiered, func(p scheduledPartition, _ bool) bool { return p.topic.removed })
	return nil
}

// refreshTopic adds or updates one listed topic. A topic that it skips keeps its old generation, so refresh removes it.
func (s *schedule) refreshTopic(ctx context.Context, info *ops.TopicInfo, now time.Time) error {
	p := parsePolicy(info.Config)
	// Kafka expires whole segments, so the source of a migration keeps records for longer, and groups may rely on that.
	if p.isUnlimited() || info.DeletedAt >= 0 || info.Migration.Active() {
		return nil
	}
	t := s.topics[info.TopicID]
	if t == nil {
		t = &topic{id: info.TopicID, partitions: -1, known: map[int32]bool{}}
		s.topics[info.TopicID] = t
	}
	t.policy = p
	t.generation = s.generation
	if t.partitions == info.Partitions {
		return nil
	}
	return s.readPartitions(ctx, t, now)
}

// readPartitions schedules a first check for each partition of the topic that has none.
func (s *schedule) readPartitions(ctx context.Context, t *topic, now time.Time) error {
	response, err := s.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: t.id})
	if err != nil {
		return err
	}
	for _, l := range response.Logs {
		if l.Error == ops.None && !t.known[l.Partition] {
			t.known[l.Partition] = true
			s.push(retentionCheck{now.Add(s.randomDelay()), t, l.Partition})
		}
	}
	t.partitions = response.Partitions
	return nil
}

// randomDelay returns a delay between 0 and twice the interval.
func (s *schedule) randomDelay() time.Duration {
	return time.Duration(s.random() * 2 * float64(s.interval))
}

func (s *schedule) push(t retentionCheck) { heap.Push(&s.due, t) }

// popDue removes and returns the checks that are due at now, earliest first. It discards those of removed topics.
func (s *schedule) popDue(now time.Time) (taken []retentionCheck) {
	for len(s.due) > 0 && !s.due[0].at.After(now) {
		if t := heap.Pop(&s.due).(retentionCheck); !t.topic.removed {
			taken = append(taken, t)
		}
	}
	return taken
}

// dropPartition forgets a partition that the control plane does not have. If the topic still exists, the next refresh
// reads its partitions again.
func (s *schedule) dropPartition(t retentionCheck) {
	delete(t.topic.known, t.partition)
	delete(s.tiered, scheduledPartition{t.topic, t.partition})
	t.topic.partitions = -1
}

// earliestDue returns the time of the earliest check, or the zero time if there is none.
func (s *schedule) earliestDue() time.Time {
	if len(s.due) == 0 {
		return time.Time{}
	}
	return s.due[0].at
}
