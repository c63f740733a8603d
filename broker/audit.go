package broker

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// audit records one item of an admin request, which changes the resource of that type and name.
func (c *call) audit(code int16, resourceType, name, format string, args ...any) {
	c.record(code, access.AuditEvent{Resource: fmt.Sprintf("%s %.256q", resourceType, name), Details: fmt.Sprintf(format, args...)})
}

// auditOffsets records a commit by a client that is no member of the group. That is how tools reset offsets, but also how
// consumers that assign their own partitions commit, every few seconds.
func (c *call) auditOffsets(r *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse) {
	var details strings.Builder
	var outcome int16
	for i, topic := range response.Topics {
		name := topic.Topic
		if name == "" {
			name = fmt.Sprintf("%x", topic.TopicID)
		}
		for j, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				outcome = p.ErrorCode
				continue
			}
			fmt.Fprintf(&details, "%s:%d=%d ", name, p.Partition, r.Topics[i].Partitions[j].Offset)
		}
	}
	if details.Len() > 0 { // they have only the offsets that were stored
		outcome = 0
	}
	c.record(outcome, access.AuditEvent{
		Resource: fmt.Sprintf("%s %.256q", ops.ResourceGroup, r.Group), Details: strings.TrimSpace(details.String()), Routine: true,
	})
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
