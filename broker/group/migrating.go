package group

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/store"
)

// Migrations decides when a group may start to read topics that are being migrated from another cluster. Checking a member at the join is
// not enough, because such a topic can appear later, and the coordinator would assign the topic without any request.
type Migrations interface {
	// MayAssign reports whether a consumer group or share group may get partitions of these topics, of which the group has none yet. The
	// coordinator repeats the call until the result is true. MayAssign may block until ctx ends.
	MayAssign(ctx context.Context, group string, share bool, topics []string) bool
}

const (
	// withheldRetryInterval is how often MayAssign is called again for a withheld topic.
	withheldRetryInterval = time.Second
	// migrationsTimeout bounds how long one target waits for Migrations, however many subscriptions the group has.
	migrationsTimeout = 10 * time.Second
)

// withhold removes from each subscription the migrating topics that the group may not read yet. A migrating topic is being copied from
// another cluster, where the group may still be reading. Topics that the group already holds, and other topics, are assigned as usual.
// j.withheld makes the group check again later.
func (j *targetJob) withhold(ctx context.Context, migrations Migrations, subscriptions [][]catalog.Entry) {
	hasMigrating := func(entries []catalog.Entry) bool {
		return slices.ContainsFunc(entries, func(e catalog.Entry) bool { return e.Migrating })
	}
	if migrations == nil || !slices.ContainsFunc(subscriptions, hasMigrating) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, migrationsTimeout)
	defer cancel()
	admitted := j.heldTopics()
	waits := func(e catalog.Entry) bool { return e.Migrating && !admitted[e.ID] }
	for i, entries := range subscriptions {
		var names []string
		for _, e := range entries {
			if waits(e) {
				names = append(names, e.Name)
			}
		}
		switch {
		case len(names) == 0:
		case migrations.MayAssign(ctx, j.group, j.share != nil, sortedNames(names)):
			for _, e := range entries {
				admitted[e.ID] = true
			}
		default:
			subscriptions[i] = slices.DeleteFunc(entries, waits)
			j.withheld = true
		}
	}
}

// heldTopics returns the topics in the members' assignments or targets, which the group may keep reading even if they are being migrated
// from another cluster. The stored assignments carry the approval of Migrations over to the next coordinator.
func (j *targetJob) heldTopics() map[store.TopicID]bool {
	held := map[store.TopicID]bool{}
	for i := range j.members {
		m := &j.members[i]
		for _, partitions := range []partition.Set{m.row.Assigned, m.row.Revoking, m.target} {
			for t := range partitions.Topics() {
				held[t.ID] = true
			}
		}
	}
	return held
}

// retryWithheld schedules another target computation after a migrating topic was withheld from the group. The coordinator must poll,
// because no event signals that the group has left the cluster from which the topic is migrated.
func (c *consumerGroup) retryWithheld() {
	t := &c.targeting
	if retry := c.group.term.now().Add(withheldRetryInterval); !t.wanted && retry.After(t.notBefore) {
		t.notBefore = retry
	}
	t.wanted = true
}
