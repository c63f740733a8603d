package broker

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// audit records one item of an admin request, which changes the resource of that type and name.
func (c *call) audit(code int16, resourceType, name, format string, args ...any) {
	c.record(code, access.AuditEvent{Resource: fmt.Sprintf("%s %.256q", resourceType, name), Details: fmt.Sprintf(format, args...)})
}

// auditUse records that the client reads or writes the records of a topic. The guard logs that once an hour.
func (c *call) auditUse(kind access.AuditKind, topic string) {
	if c.guard != nil {
		c.guard.RecordTopicUse(c.user, kind, topic, c.api.name)
	}
}

// maxAuditedOffsets bounds the text of one commit, in which each offset repeats the name of its topic.
const maxAuditedOffsets = 4096

// auditOffsets records a commit by a client that is no member of the group. That is how tools reset offsets, but also how
// consumers that assign their own partitions commit, every few seconds. So only the first commits of a run get lines of their own.
// topics and results have an element for each offset.
func (c *call) auditOffsets(commit *group.Commit, topics []string, results []*int16) {
	var stored []string
	var outcome int16
	for i, offset := range commit.Offsets {
		if *results[i] == 0 {
			stored = append(stored, fmt.Sprintf("%s:%d=%d", topics[i], offset.Partition, offset.Offset))
		}
		if len(stored) > maxAuditedOffsets {
			stored[maxAuditedOffsets] = "..."
			break
		}
		outcome = *results[i]
	}
	if len(stored) > 0 {
		outcome = 0
	}
	c.record(outcome, access.AuditEvent{
		Resource: fmt.Sprintf("%s %.256q", ops.ResourceGroup, commit.Group),
		Details:  strings.Join(stored, " "),
		Routine:  outcome != 0 || c.conn.commits.isRoutine(time.Now()),
	})
}

// A connection's commits are routine once it has made auditedCommits of them without a pause of commitPause.
const (
	auditedCommits = 16
	commitPause    = time.Minute
)

// commitRun counts a connection's commits from outside a group.
type commitRun struct {
	mu    sync.Mutex
	count int
	last  time.Time
}

// isRoutine counts one more commit.
func (r *commitRun) isRoutine(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.last) >= commitPause {
		r.count = 0
	}
	r.last = now
	r.count++
	return r.count > auditedCommits
}

// auditSchemaRecords records a client's batch for the topic of the schema registry, which changes schemas as its REST API does.
func (c *call) auditSchemaRecords(result *kmsg.ProduceResponseTopicPartition) {
	c.audit(result.ErrorCode, ops.ResourceTopic, topicname.Schemas, "topic %q, from offset %d", topicname.Schemas, result.BaseOffset)
}

// record completes the event of a change. It leaves out denials, which the guard has recorded.
func (c *call) record(code int16, event access.AuditEvent) {
	if c.guard == nil || code == topicDenied || code == groupDenied || code == clusterDenied {
		return
	}
	event.Kind = access.AuditChange
	event.Action = kmsg.NameForKey(c.Key())
	event.Outcome = access.AuditOK
	if code != 0 {
		event.Outcome = kerr.TypedErrorForCode(code).Message
	}
	c.guard.Record(c.user, event)
}
