package group

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/topology"
)

// TopicCreator creates the repartition and changelog topics of a streams group, with the permissions of the client whose heartbeat is being
// served. The function must not modify the topics slice. The result is "" if all topics exist afterwards, and otherwise an error message
// for the client.
type TopicCreator func(ctx context.Context, topics []kmsg.TopicInfo) (problem string)

// creationRetryInterval is the pause after an attempt to create a group's internal topics.
const creationRetryInterval = time.Second

// topicCreation lets only one heartbeat at a time create a group's internal topics, however many members need the topics.
type topicCreation struct {
	running   bool
	notBefore time.Time
	problem   string // the error message of the last attempt
}

// createMissingTopics creates the internal topics if a response reports them as missing. Only one heartbeat at a time gets the missing
// topics from beginCreation. If the creation has failed, the reason is appended to the response's status.
func (c *Coordinator) createMissingTopics(ctx context.Context, id string, response *streamsResponse, create TopicCreator) {
	i := slices.IndexFunc(response.Status, func(p topology.Problem) bool { return p.StatusCode == topology.MissingInternalTopics })
	t := c.current()
	if i < 0 || t == nil {
		return
	}
	s, missing, problem := t.beginCreation(id)
	if len(missing) > 0 {
		problem = create(ctx, missing)
		t.mu.Lock()
		s.creation = topicCreation{notBefore: t.now().Add(creationRetryInterval), problem: problem}
		t.mu.Unlock()
	}
	isDelayed := slices.ContainsFunc(response.Status, func(p topology.Problem) bool { return p.StatusCode == topology.AssignmentDelayed })
	if problem != "" {
		response.Status[i].StatusDetail += " " + problem
	} else if !isDelayed { // the tasks will be assigned shortly
		response.HeartbeatIntervalMillis = min(response.HeartbeatIntervalMillis, int32(fastHeartbeatInterval.Milliseconds()))
	}
}

// beginCreation returns the missing internal topics of a streams group, which the caller must create. If the caller may not create topics
// now, for example because another attempt is running or has just ended, or because the topics are withheld during a migration, the result
// is the problem of the last attempt instead.
func (t *term) beginCreation(id string) (s *streamsGroup, missing []kmsg.TopicInfo, problem string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.groups[id]
	if g == nil || !g.isStreams() {
		return nil, nil, ""
	}
	s = g.consumer.streams
	waits := s.creation.running || t.now().Before(s.creation.notBefore)
	if waits || s.layout == nil || s.layout.withheld {
		return nil, nil, s.creation.problem
	}
	s.creation.running = len(s.layout.Missing) > 0
	return s, s.layout.Missing, ""
}
