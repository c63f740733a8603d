package group

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/store"
)

// run resolves the topics of each subscription, and runs the assignor.
func (j *targetJob) run(ctx context.Context, c *Coordinator) error {
	// Static members come first, as the range assignor requires. The other assignors only need a deterministic order.
	slices.SortFunc(j.members, func(a, b jobMember) int {
		x := &a.row
		y := &b.row
		return cmp.Or(cmp.Compare(min(len(y.Instance), 1), min(len(x.Instance), 1)),
			cmp.Compare(x.Instance, y.Instance), cmp.Compare(x.ID, y.ID))
	})
	if j.streams != nil {
		return j.runStreams(ctx, c)
	}
	// confirm reads from the control plane the topics that members hold but the catalog does not have yet.
	r := &resolver{Coordinator: c, matches: map[*pattern][]catalog.Entry{}}
	if err := r.confirm(ctx, j.members); err != nil {
		return err
	}
	var subscriptions [][]catalog.Entry
	g := &assignor.Group{}
	// Members with the same subscription share an index into subscriptions. g.Members holds each member's index.
	known := map[subscriptionKey]int{}
	for i := range j.members {
		m := &j.members[i]
		key := keyOf(&m.row.profile)
		if _, ok := known[key]; !ok {
			entries, err := r.subscribed(ctx, m)
			if err != nil {
				return err
			}
			known[key] = len(subscriptions)
			subscriptions = append(subscriptions, entries)
		}
		g.Members = append(g.Members, known[key])
	}
	// Omit the topics that are being migrated from another cluster and that the group may not read yet.
	j.withhold(ctx, c.config.Migrations, subscriptions)
	topics := j.index(g, subscriptions)
	// Neither the group epoch nor the topics have changed, so the last target is still valid.
	if j.unchanged() {
		return nil
	}
	j.assign(g, topics, c.maxStateBytes()-c.maxProfileBytes())
	if j.share != nil {
		// Each partition of a share group needs a row before being assigned.
		return j.share.createRows(ctx, c, topics)
	}
	return nil
}

// subscriptionKey is equal for members that subscribe to the same topics.
type subscriptionKey struct {
	topics xxh3.Uint128
	regex  string
	viewer Viewer
}

// keyOf returns a key that is equal for members with the same subscription. Each topic name is hashed after its length, so that the
// boundaries between names count.
func keyOf(p *profile) subscriptionKey {
	var h xxh3.Hasher
	for _, name := range p.Topics {
		_, _ = h.Write([]byte{byte(len(name)), byte(len(name) >> 8)})
		_, _ = h.WriteString(name)
	}
	return subscriptionKey{h.Sum128(), p.Regex, p.Viewer}
}

// index returns the subscribed topics sorted by id, which gives each topic its index. index also fills in g.Subscriptions, and sets
// j.topics to a hash of each member's topics and their partition counts, by which the next job detects changes.
func (j *targetJob) index(g *assignor.Group, subscriptions [][]catalog.Entry) []catalog.Entry {
	byID := map[store.TopicID]catalog.Entry{}
	for _, entries := range subscriptions {
		for _, e := range entries {
			byID[e.ID] = e
		}
	}
	topics := slices.SortedFunc(maps.Values(byID), func(a, b catalog.Entry) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	hashes := make([]uint64, len(subscriptions))
	for s, entries := range subscriptions {
		indexes := make([]int, len(entries))
		var identity []byte
		for i, e := range entries {
			indexes[i], _ = indexOf(topics, e.ID)
		}
		slices.Sort(indexes)
		indexes = slices.Compact(indexes) // a topic may be subscribed both by name and by pattern
		for _, i := range indexes {
			identity = binary.BigEndian.AppendUint32(append(identity, topics[i].ID[:]...), uint32(topics[i].Partitions))
		}
		g.Subscriptions = append(g.Subscriptions, indexes)
		hashes[s] = xxh3.Hash(identity)
	}
	var all []byte
	for _, s := range g.Members {
		all = binary.BigEndian.AppendUint64(all, hashes[s])
	}
	// The hash is never 0, which means "no target yet".
	j.topics = xxh3.Hash(all) | 1
	return topics
}

func indexOf(topics []catalog.Entry, id store.TopicID) (int, bool) {
	return slices.BinarySearchFunc(topics, id, func(e catalog.Entry, id store.TopicID) int { return bytes.Compare(e.ID[:], id[:]) })
}

// assign runs the assignor, and sets the members' new targets. Each target may take up to maxBytes in the member's row.
func (j *targetJob) assign(g *assignor.Group, topics []catalog.Entry, maxBytes int) {
	for _, t := range topics {
		g.Owners = append(g.Owners, slices.Repeat([]int32{assignor.Nobody}, int(t.Partitions)))
	}
	// Give the assignor the current distribution, so that few partitions move. The current owner of a partition is recorded last, and so
	// takes precedence over the member that has the partition in its previous target.
	target := func(m *jobMember) partition.Set { return m.target }
	assigned := func(m *jobMember) partition.Set { return m.row.Assigned }
	for _, of := range []func(*jobMember) partition.Set{target, assigned} {
		for i := range j.members {
			recordOwner(g, topics, int32(i), of(&j.members[i]))
		}
	}
	if j.assignor = j.selectAssignor(); j.assignor == assignor.RangeName {
		assignor.Range(g)
	} else {
		assignor.Uniform(g)
	}
	targets := make([]partition.Set, len(j.members))
	for t, owners := range g.Owners {
		for number, m := range owners {
			if m != assignor.Nobody {
				targets[m] = append(targets[m], partition.Partition{Topic: topics[t].Topic, Number: int32(number)})
			}
		}
	}
	if j.share != nil {
		// In a share group, a member that got no partition shares a partition with another member.
		j.repeat(g, topics, targets)
	}
	j.setTargets(targets, maxBytes)
}

// setTargets sets each member's target, truncated to the partitions that fit in maxBytes.
func (j *targetJob) setTargets(targets []partition.Set, maxBytes int) {
	for i, target := range targets {
		j.members[i].target = target.Within(maxBytes)
		j.partitions += len(j.members[i].target)
		j.unassigned += len(target) - len(j.members[i].target)
	}
}

// recordOwner records a member as the current owner of partitions in g, and skips partitions that are not in topics.
func recordOwner(g *assignor.Group, topics []catalog.Entry, member int32, partitions partition.Set) {
	for topic, some := range partitions.Topics() {
		t, ok := indexOf(topics, topic.ID)
		for i := 0; ok && i < len(some) && some[i].Number < topics[t].Partitions; i++ {
			g.Owners[t][some[i].Number] = member
		}
	}
}

// selectAssignor returns the assignor that most members request. A share group always uses the simple assignor.
func (j *targetJob) selectAssignor() string {
	if j.share != nil {
		return assignor.SimpleName
	}
	votes := map[string]int{}
	for i := range j.members {
		votes[j.members[i].row.Assignor]++
	}
	return assignor.Preferred(votes)
}
