package offsetsfeed

import (
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// maxReported bounds the changed groups that are queued for a cycle. Beyond this limit, the cycle compares all groups.
const maxReported = 1 << 17

// changes tracks which groups may differ from the topic, so that the cost of a cycle depends on the changed groups and not on all groups. A
// group changes when the group's rows change, or when a topic in which the group has offsets changes.
type changes struct {
	// mu guards the next two fields, because the state machine calls report. Only the cycle uses the other fields.
	mu       sync.Mutex
	reported map[uint64]store.GroupChange // by Group.ID
	all      bool

	// groups and names describe the groups as of their last comparison.
	groups map[string]*trackedGroup
	names  map[uint64]string

	topics    map[store.TopicID]topicState // the topics in which groups had offsets
	lastEvent uint64                       // the state's LastEventSeq when topics was last checked
}

type trackedGroup struct {
	id     uint64
	topics []store.TopicID // topics with offsets, including deleted topics, which may be restored from the trash
	// hadRecord means that __consumer_offsets has had a record for the group.
	hadRecord bool
}

// topicState holds the properties of a topic on which its offset records depend. It is zero for a permanently deleted topic.
type topicState struct {
	name string
	live bool
	// The switch of a migration can lower offsets: see ops.ReadableOffset.
	migrationVersion, sealedLogs int64
}

// dueGroup is a group that a cycle must compare.
type dueGroup struct {
	name string
	// onlyOffsets means that the group's members are unchanged, so the group's state need not be decoded.
	onlyOffsets bool
}

func newChanges() *changes {
	return &changes{all: true, groups: map[string]*trackedGroup{}, names: map[uint64]string{}, topics: map[store.TopicID]topicState{}}
}

// report queues changed groups for the next cycle. The state machine calls report after each transaction that changed groups. If more than
// maxReported groups are queued, the queue is replaced by c.all, which makes every group due.
func (c *changes) report(changed []store.GroupChange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all {
		return
	}
	for _, change := range changed {
		// A change of the group's own row (Row) implies a full comparison, so a later change of only offsets must not replace the queued
		// change.
		if !c.reported[change.ID].Row {
			c.reported[change.ID] = change
		}
	}
	if len(c.reported) > maxReported {
		c.all = true
		c.reported = nil
	}
}

// markAllDue makes the next cycle compare every group.
func (c *changes) markAllDue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = true
	c.reported = nil
}

// take returns the groups to compare, sorted by name, and clears the queue. Changes reported after this call go to the next cycle, so the
// caller must read the state afterwards. shown is the topic's current contents.
func (c *changes) take(state ops.Reader, shown *contents) ([]dueGroup, error) {
	c.mu.Lock()
	reported := c.reported
	all := c.all
	c.reported = make(map[uint64]store.GroupChange, len(reported))
	c.all = false
	c.mu.Unlock()

	// withRow maps each due group to whether its members must be compared, in addition to its offsets.
	withRow := make(map[string]bool, len(reported))
	for id, change := range reported {
		if change.Row {
			withRow[change.Name] = true
		} else if name, known := c.names[id]; known { // otherwise the group was deleted before it was ever compared
			addOffsetsOf(withRow, name)
		}
	}
	if err := state(func(tx *store.ReadTx) error { return c.addGroupsOfChangedTopics(tx, withRow) }); err != nil {
		return nil, err
	}
	if all {
		if err := c.addAllGroups(state, shown, withRow); err != nil {
			return nil, err
		}
	}
	due := make([]dueGroup, 0, len(withRow))
	for _, name := range slices.Sorted(maps.Keys(withRow)) {
		due = append(due, dueGroup{name: name, onlyOffsets: !withRow[name]})
	}
	return due, nil
}

// addOffsetsOf marks a group's offsets for comparison. withRow maps each due group to whether its members must be compared too. An existing
// mark is kept.
func addOffsetsOf(withRow map[string]bool, name string) {
	if _, isDue := withRow[name]; !isDue {
		withRow[name] = false
	}
}

// addAllGroups marks every group for a comparison of both members and offsets, by setting withRow[name]. The groups come from the state,
// from the topic's contents (shown) and from earlier comparisons (c.groups), so deleted groups are included.
func (c *changes) addAllGroups(state ops.Reader, shown *contents, withRow map[string]bool) error {
	for name := range shown.groups {
		withRow[name] = true
	}
	for name := range c.groups {
		withRow[name] = true
	}
	// Read the groups in pages, to keep each read transaction short.
	for from, more := "", true; more; {
		more = false
		rows := 0
		err := state(func(tx *store.ReadTx) error {
			return tx.Groups(from, func(name string, _ *store.Group) (bool, error) {
				withRow[name] = true
				from = name
				rows++
				more = rows == rowsPerRead
				return !more, nil
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addGroupsOfChangedTopics adds to withRow, the set of due groups, each group with offsets in a topic that was deleted, restored, or
// switched from local logs to diskless. Such a change does not modify the groups' own rows in the state. c.topics holds the topics as last
// read, and is checked only if the state's event sequence number has moved.
func (c *changes) addGroupsOfChangedTopics(tx *store.ReadTx, withRow map[string]bool) error {
	if tx.Meta().LastEventSeq == c.lastEvent {
		return nil
	}
	changed := map[store.TopicID]bool{}
	for id, before := range c.topics {
		now, err := readTopic(tx, id)
		if err != nil {
			return err
		}
		// A permanently deleted topic always counts as changed, so that the topic leaves c.topics once no group has offsets there.
		if now != before || now == (topicState{}) {
			changed[id] = true
			delete(c.topics, id)
		}
	}
	c.lastEvent = tx.Meta().LastEventSeq
	if len(changed) == 0 {
		return nil
	}
	for name, g := range c.groups {
		if slices.ContainsFunc(g.topics, func(id store.TopicID) bool { return changed[id] }) {
			addOffsetsOf(withRow, name)
		}
	}
	return nil
}

// topic returns the cached properties of a topic in which a group has offsets, and reads the properties on first use. If the topic has
// changed since then, the next cycle compares the topic's groups again.
func (c *changes) topic(tx *store.ReadTx, id store.TopicID) (topicState, error) {
	if t, known := c.topics[id]; known {
		return t, nil
	}
	t, err := readTopic(tx, id)
	if err == nil {
		c.topics[id] = t
	}
	return t, err
}

// readTopic reads the properties of a topic on which the offset records in __consumer_offsets depend. The result is zero if the topic does
// not exist. The migration's progress is included, because switching a topic from local logs to diskless can lower committed offsets.
func readTopic(tx *store.ReadTx, id store.TopicID) (topicState, error) {
	row, exists, err := tx.Topic(id)
	t := topicState{name: row.Name, live: exists && !row.Deleted}
	if m := row.Migration; m != nil {
		t.migrationVersion = m.Version
		t.sealedLogs = m.SealedLogs
	}
	return t, err
}

// track returns the entry of a group that is about to be compared, with an empty list of topics, which the comparison refills. id is the ID
// of the group's row in the state, which changes if the group is deleted and created again.
func (c *changes) track(name string, id uint64) *trackedGroup {
	g := c.groups[name]
	if g == nil {
		g = &trackedGroup{}
		c.groups[name] = g
	}
	if g.id != id {
		delete(c.names, g.id)
		c.names[id] = name
		g.id = id
	}
	g.topics = g.topics[:0]
	return g
}

// forget removes a group that is no longer in the state, and reports whether __consumer_offsets has had a record for the group. Only such a
// group needs tombstones.
func (c *changes) forget(name string) (hadRecord bool) {
	g := c.groups[name]
	if g == nil {
		return false
	}
	delete(c.groups, name)
	delete(c.names, g.id)
	return g.hadRecord
}
