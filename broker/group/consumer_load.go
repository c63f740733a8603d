package group

import "github.com/cpnode/cpnode/ops"

// loadedMember is a stored member, decoded outside the lock.
type loadedMember struct {
	memberRow
	pattern *pattern
	corrupt bool // the row could not be decoded, so only the id is known
}

// readMembers reads and decodes a group's member rows. A row that cannot be decoded is returned as corrupt. If a delayed write of an
// earlier coordinator changes the rows meanwhile, the group's next write fails.
func (t *term) readMembers(g *group) (members []loadedMember, err error) {
	patterns := map[string]*pattern{}
	for request := (&ops.ListGroupMembersRequest{GroupID: g.id}); ; {
		page, err := t.plane.ListGroupMembers(t.ctx, request)
		if err != nil {
			return nil, err
		}
		for _, stored := range page.Members {
			row, err := decodeRow(stored.MemberID, stored.State)
			if err == nil && patterns[row.Regex] == nil {
				patterns[row.Regex], err = compilePattern(t.ctx, row.Regex)
			}
			if t.ctx.Err() != nil {
				return nil, t.ctx.Err()
			}
			if err != nil {
				g.log().Error("kafka: cannot decode a stored member of a consumer group; removing it",
					"member", stored.MemberID, "error", err)
			}
			row.ID = stored.MemberID
			request.After = stored.MemberID
			members = append(members, loadedMember{row, patterns[row.Regex], err != nil})
		}
		if !page.More {
			return members, nil
		}
	}
}

// resume restores the stored members with their epochs and partitions, and removes the members whose rows are corrupt. No member gets a
// response before a write has succeeded. This broker may have coordinated the group before, and a delayed write from the earlier term could
// still change the rows that were just loaded. After a new write, the control plane rejects the delayed write.
func (c *consumerGroup) resume(members []loadedMember) {
	g := c.group
	// fence is an empty change. Responses to all members wait until fence is stored.
	fence := &change{}
	g.persisted = true
	if len(members) == 0 {
		return
	}
	for _, m := range members {
		if !m.corrupt {
			added := c.add(m.memberRow, m.pattern)
			added.unstored = fence
			// The first response repeats the assignment, except in a share group. As in Kafka, a member of a share group that has lost a
			// response sends its subscription again, and gets the assignment then.
			added.assignmentSent = c.share
		}
	}
	for _, m := range members {
		if m.corrupt {
			g.record(&change{removed: m.ID}, nil)
		}
	}
	// Start to measure the members' silence. Targets are not stored, so the target is computed again.
	c.awaitMembers()
	g.record(fence, nil)
	c.retarget()
}
