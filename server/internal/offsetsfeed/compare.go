package offsetsfeed

import (
	"slices"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// rowsPerRead keeps each read transaction short, because an open transaction keeps the state file from reusing pages.
const rowsPerRead = 4096

// comparison iterates over the due groups of one cycle, and collects the records that are missing from the topic.
type comparison struct {
	*session
	groups []dueGroup // the groups that remain to be compared
	// current is groups[0] once its row has been read. next is the first offset of that group that has not been read.
	current *trackedGroup
	next    store.LogKey

	records  []record
	bytes    int // the size of records
	rowsLeft int
	value    []byte // a reusable encoding buffer
}

// advance compares groups until the transaction has read rowsPerRead rows, or the records fill an object. A group may therefore be read in
// several transactions. If the group changes in between, the next cycle compares the group again.
func (c *comparison) advance(tx *store.ReadTx) error {
	c.rowsLeft = rowsPerRead
	for len(c.groups) > 0 && c.hasCapacity() {
		done, err := c.compareGroup(tx, c.groups[0])
		if err != nil {
			return err
		}
		if done {
			c.groups = c.groups[1:]
			c.current = nil
		}
	}
	return nil
}

func (c *comparison) hasCapacity() bool { return c.rowsLeft > 0 && c.bytes < objectBytes }

// compareGroup compares a group's members and offsets with the topic, or adds tombstones if the group was deleted. done is false if the
// comparison must continue in another transaction. c.current is nil unless an earlier transaction has begun to compare the group.
func (c *comparison) compareGroup(tx *store.ReadTx, due dueGroup) (done bool, _ error) {
	if c.current == nil {
		c.rowsLeft--
		row, exists, err := tx.Group(due.name)
		if err != nil {
			return false, err
		}
		if !exists {
			c.removeGroup(due.name)
			return true, nil
		}
		c.current = c.changes.track(due.name, row.ID)
		c.next = store.LogKey{}
		if !due.onlyOffsets {
			if err := c.compareMembers(tx, due.name, &row); err != nil {
				return false, err
			}
		}
	}
	done, err := c.compareOffsets(tx, due.name)
	if done {
		c.removeUnconfirmedOffsets(due.name)
	}
	return done, err
}

// compareMembers compares the group's metadata record, which lists the members, with the topic's contents, and queues the record if the
// value differs. Only a classic group that has had members has such a record.
func (c *comparison) compareMembers(tx *store.ReadTx, name string, row *store.Group) error {
	state, err := tx.GroupState(row.ID)
	if err != nil {
		return err
	}
	r := record{group: name}
	switch r.value, err = group.MetadataRecord(row, state); {
	case err != nil: // one group must not block the other groups
		c.worker.Logger.Warn("the members of a group cannot be decoded, so the topic gets only its offsets", "group", name, "error", err)
	case r.value != nil:
		c.show(r)
	case c.contents.has(r.key): // the group has changed to the consumer protocol, so add a tombstone
		c.add(r)
	}
	return nil
}

// compareOffsets compares the offsets of the current group with the topic's contents, starting at c.next, and queues a record for each
// difference. As in OffsetFetch, the offsets of deleted topics and of open transactions are omitted. done is false if the limit of rows or
// bytes was reached first, and c.next is then the position at which to resume.
func (c *comparison) compareOffsets(tx *store.ReadTx, name string) (done bool, _ error) {
	done = true
	g := c.current
	err := tx.GroupOffsets(g.id, c.next, func(k store.LogKey, row *store.GroupOffset) (bool, error) {
		if !c.hasCapacity() {
			c.next = k
			done = false
			return false, nil
		}
		c.rowsLeft--
		// Remember the group's topics, so that a change to such a topic makes the group due.
		if n := len(g.topics); n == 0 || g.topics[n-1] != k.Topic {
			g.topics = append(g.topics, k.Topic)
		}
		topic, err := c.changes.topic(tx, k.Topic)
		if err != nil || !topic.live {
			return true, err
		}
		// This is the committed offset, unless a migration of the topic has lowered the offset.
		offset, err := ops.ReadableOffset(tx, k, row)
		c.value = appendOffsetValue(c.value[:0], offset, row)
		c.show(record{key{name, partitionName{topic.name, k.Partition}}, c.value})
		return true, err
	})
	return done && err == nil, err
}

// show makes sure that the topic will contain r, a record derived from the state. If the topic does not have that value yet, a copy of the
// record is queued for appending. show also marks the key as found in the state, so that removeUnconfirmedOffsets writes no tombstone for
// the key.
func (c *comparison) show(r record) {
	c.current.hadRecord = true
	if !c.contents.confirm(r) {
		c.add(record{r.key, slices.Clone(r.value)})
	}
}

// removeUnconfirmedOffsets queues tombstones for the group's offsets that are in the topic but were not found in the state.
func (c *comparison) removeUnconfirmedOffsets(name string) {
	for _, partition := range c.contents.unconfirmedOffsets(name) {
		c.add(record{key: key{name, partition}})
	}
}

// removeGroup queues tombstones for a deleted group's offsets, and then for the group's metadata key. The last tombstone is written even if
// that key never had a value, because Burrow forgets a group only on seeing the tombstone.
func (c *comparison) removeGroup(name string) {
	hadRecord := c.changes.forget(name)
	if hadRecord || len(c.contents.groups[name]) > 0 {
		c.removeUnconfirmedOffsets(name)
		c.add(record{group: name})
	}
}

func (c *comparison) add(r record) {
	c.records = append(c.records, r)
	c.bytes += r.size()
}
