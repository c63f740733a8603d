package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/ops"
)

// The values of MigratingTopic.Phase.
const (
	phaseCopying   = "copying"
	phaseStopped   = "stopped"
	phaseSwitching = "switching"
	phaseSwitched  = "switched"
	phaseReverting = "reverting"
)

// Status never contacts the source, so it responds while that is down.
func (c *Controller) Status(ctx context.Context, r *api.MigrationStatusRequest) (*api.MigrationStatusResponse, error) {
	found, err := c.find(ctx, r.Topics)
	topics := filter(slices.Collect(maps.Values(found)), isActive)
	if len(r.Topics) == 0 {
		topics, err = c.listTopics(ctx, isActive)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(topics, func(a, b *ops.TopicInfo) int { return cmp.Compare(a.TopicName, b.TopicName) })
	status, err := c.statusOf(ctx, topics)
	if err != nil || len(r.Topics) == 0 {
		return status, err
	}
	return status, c.describeExpiry(ctx, topics, status.Topics)
}

func (c *Controller) statusOf(ctx context.Context, topics []*ops.TopicInfo) (*api.MigrationStatusResponse, error) {
	status := &api.MigrationStatusResponse{}
	logs, err := c.logsOf(ctx, topics...)
	if err != nil || len(topics) == 0 {
		return status, err
	}
	unavailable := cmp.Or(c.enabled(), c.view.outcome(job{kind: jobFollow}))
	problem := cmp.Or(unavailable, c.view.outcome(job{kind: jobGroups}), c.view.outcome(job{kind: jobReach}))
	status.Problem = messageOf(problem, maxFailureBytes)
	status.Groups = c.groupsOf(c.view.allGroups(), namesOf(filter(topics, hasSource)))
	for _, t := range topics {
		seen := c.view.observation(t.TopicID)
		if unavailable != nil || !hasSource(t) {
			seen = observation{stray: seen.stray}
		}
		status.Topics = append(status.Topics, c.topicStatus(t, logs[t.TopicName], seen))
	}
	return status, nil
}

func (c *Controller) topicStatus(t *ops.TopicInfo, logs []ops.LogInfo, seen observation) api.MigratingTopic {
	m := &t.Migration
	status := api.MigratingTopic{
		TopicName: t.TopicName, Partitions: t.Partitions, State: m.State, Phase: phaseOf(t),
		Switching: phaseOf(t) == phaseSwitching, Reverting: m.Reverting, Fenced: m.Control.Fenced,
		Waiting: messageOf(c.view.outcome(jobOf(t)), maxFailureBytes), Failure: m.Control.Failure,
		StopCause: m.StopCause, Problem: messageOf(seen.err, maxFailureBytes),
		DirectWriteAt: lastDirectWrite(logs), StrayWrites: seen.stray,
	}
	for _, l := range logs {
		status.Bytes += l.ByteSize
	}
	if seen.stray {
		status.Problem = "the source has records above the seal, which are never copied"
	}
	if !m.Unsealed() {
		status.Expired = slices.ContainsFunc(logs, hasExpired)
		return status
	}
	status.Problem = cmp.Or(m.StopMessage, status.Problem)
	if m.StopCause == ops.StopFence { // release 0.4.0 has stored the advice to revert
		status.Problem = c.foreignFenceMessage()
	}
	records, since := lagOf(logs, seen.partitions)
	status.LagRecords = records
	switch {
	case records > 0 && since > 0:
		status.LagMs = max(c.config.Now().UnixMilli()-since, 0)
	case records != 0:
		status.LagMs = -1
	}
	return status
}

func phaseOf(t *ops.TopicInfo) string {
	switch m := &t.Migration; {
	case m.Reverting:
		return phaseReverting
	case slices.Contains([]string{jobSwitch, jobAbort, jobLift}, jobOf(t).kind):
		return phaseSwitching
	case !m.Unsealed():
		return phaseSwitched
	case !m.FollowsSource():
		return phaseStopped
	}
	return phaseCopying
}

// lagOf returns the offsets that are not copied, or -1, and since when a partition has been behind, or 0.
func lagOf(logs []ops.LogInfo, source []admin.Partition) (records, since int64) {
	if len(source) == 0 {
		return -1, 0
	}
	for i, p := range source {
		var l ops.LogInfo
		if i < len(logs) {
			l = logs[i]
		}
		if p.End < 0 {
			return -1, 0
		}
		behind := p.End - max(l.HighWatermark, p.Start)
		if behind <= 0 {
			continue
		}
		records += behind
		if at := l.Copy.CaughtUpAt; at > 0 && (since == 0 || at < since) {
			since = at
		}
	}
	return records, since
}

func lastDirectWrite(logs []ops.LogInfo) (at int64) {
	for _, l := range logs {
		at = max(at, l.Copy.DirectWriteAt)
	}
	return at
}

// hasExpired reports whether records above the seal of a sealed log were deleted.
func hasExpired(l ops.LogInfo) bool { return l.LogStartOffset > l.Copy.Seal }

// groupsOf returns the groups that read, or may read, one of the topics.
func (c *Controller) groupsOf(groups []groupcopy.Group, topics []string) (found []api.MigratingGroup) {
	topics = slices.Sorted(slices.Values(topics))
	for _, g := range groups {
		group := api.MigratingGroup{GroupID: g.ID, Members: int64(g.Members), Moved: g.Moved, Denied: g.Denied}
		for _, name := range slices.Sorted(slices.Values(g.Topics)) {
			if _, named := slices.BinarySearch(topics, name); named {
				group.Topics = append(group.Topics, name)
			} else {
				group.OtherTopics = append(group.OtherTopics, name)
			}
		}
		if len(group.Topics) > 0 || (g.Denied && len(topics) > 0) {
			found = append(found, group)
		}
	}
	slices.SortFunc(found, func(a, b api.MigratingGroup) int { return cmp.Compare(a.GroupID, b.GroupID) })
	return found[:min(len(found), c.limits().Items)]
}
