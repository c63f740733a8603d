package store

// checkGroups verifies that group ids and epochs are unique and were allocated, and that every state, member, offset
// and share partition belongs to an existing group.
func (c *checker) checkGroups() {
	epochs := map[int64]bool{}
	groups := map[uint64]bool{}
	shareGroups := map[uint64]bool{}
	c.groups = groups
	c.scan(bucketGroups, 0, func(key, payload []byte) error {
		if len(key) == 0 || key[0] != groupKeyMark {
			return corrupt(bucketGroups, key, "not the key of a group")
		}
		g, err := decodeGroup(key, payload)
		if err != nil {
			return err
		}
		c.totals.Groups++
		isDuplicate := epochs[g.Epoch] || groups[g.ID]
		wasAllocated := g.ID >= 1 && int64(g.ID) <= g.Epoch && uint64(g.Epoch) <= c.meta.LastEpoch
		if isDuplicate || !wasAllocated {
			c.problem("group %q: id %d or epoch %d is used twice or was never assigned", decodeGroupKey(key), g.ID, g.Epoch)
		}
		if (g.Members > 0) != (g.EmptySince == Absent) {
			c.problem("group %q: %d members, and empty since %d", decodeGroupKey(key), g.Members, g.EmptySince)
		}
		epochs[g.Epoch] = true
		groups[g.ID] = true
		shareGroups[g.ID] = g.Share
		return nil
	})
	c.checkGroupMembers(shareGroups)
	c.checkSharePartitions(shareGroups)
	c.scan(bucketGroupStates, groupStateKeySize, func(key, payload []byte) error {
		if id := decodeID(key); !groups[id] || len(payload) == 0 {
			c.problem("state of group %d: there is no such group, or the state is empty", id)
		}
		return nil
	})
	scanDecoded(c, bucketGroupOffsets, groupOffsetKeySize, decodeGroupOffset, func(key []byte, o GroupOffset) {
		c.totals.GroupOffsets++
		k := decodeGroupOffsetKey(key)
		epochOutOfRange := uint64(o.GroupEpoch) > c.meta.LastEpoch || o.GroupEpoch < int64(k.group)
		if !groups[k.group] || (!o.Copied() && epochOutOfRange) {
			c.problem("offset of group %d in %s-%d: there is no such group, or its epoch %d was never the group's",
				k.group, k.log.Topic, k.log.Partition, o.GroupEpoch)
		}
	})
}

// checkGroupMembers verifies that each member belongs to a group and has a state. It also checks the client ids of
// share group members, and that group configs decode.
func (c *checker) checkGroupMembers(shareGroups map[uint64]bool) {
	shareMembers := map[string]bool{}
	c.scan(bucketGroupMembers, 0, func(key, payload []byte) error {
		if len(key) <= groupStateKeySize {
			return corrupt(bucketGroupMembers, key, "not the key of a member")
		}
		if id := decodeID(key); !c.groups[id] || len(payload) == 0 {
			c.problem("member %q of group %d: there is no such group, or its state is empty", key[groupStateKeySize:], id)
		}
		if shareGroups[decodeID(key)] {
			shareMembers[string(key)] = true
		}
		return nil
	})
	c.checkShareClients(shareMembers)
	scanDecoded(c, bucketGroupConfigs, 0, decodeGroupConfig, func([]byte, map[string]string) {})
}
