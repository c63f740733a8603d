package group

// commitQueue holds the offset commits that wait to be sent. The queue serves the groups round-robin, one commitPart per turn, and keeps
// the order within a group. A group that commits in a loop therefore delays only itself.
type commitQueue struct {
	backlogs map[string]*backlog // by group id, because a group may be loaded again while its commits wait
	turns    []*backlog
	bytes    int
}

// backlog holds the queued parts of one group. A backlog is never empty.
type backlog struct {
	parts []*commitPart
	bytes int
}

// reservedBytes is queue capacity beyond maxQueuedBytes, reserved for groups with a small backlog.
const reservedBytes = 32 << 20

// admits reports whether the queue has capacity for another commit of the group. Only a group with a small backlog may use reservedBytes.
func (q *commitQueue) admits(group string) bool {
	if b := q.backlogs[group]; b != nil && b.bytes > maxPartBytes {
		return q.bytes <= maxQueuedBytes
	}
	return q.bytes <= maxQueuedBytes+reservedBytes
}

// push appends a part to its group's backlog. A part is a commit, or a piece of a large commit. A group without a backlog takes the last
// place in the round-robin order.
func (q *commitQueue) push(p *commitPart) {
	if q.backlogs == nil {
		q.backlogs = map[string]*backlog{}
	}
	b := q.backlogs[p.group.id]
	if b == nil {
		b = &backlog{}
		q.turns = append(q.turns, b)
		q.backlogs[p.group.id] = b
	}
	b.parts = append(b.parts, p)
	b.bytes += p.bytes
	q.bytes += p.bytes
}

// peek returns the next part to send, or nil if the queue is empty.
func (q *commitQueue) peek() *commitPart {
	if len(q.turns) == 0 {
		return nil
	}
	return q.turns[0].parts[0]
}

// pop removes and returns the next part (a commit, or a piece of a large commit). The groups are served round-robin, so the part's group
// moves to the end of q.turns, or leaves the queue if its backlog is empty.
func (q *commitQueue) pop() *commitPart {
	b := q.turns[0]
	p := b.parts[0]
	q.turns[0] = nil
	b.parts[0] = nil
	q.turns = q.turns[1:]
	b.parts = b.parts[1:]
	b.bytes -= p.bytes
	q.bytes -= p.bytes
	if len(b.parts) > 0 {
		q.turns = append(q.turns, b)
	} else {
		delete(q.backlogs, p.group.id)
	}
	return p
}

func (q *commitQueue) drain() (parts []*commitPart) {
	for q.peek() != nil {
		parts = append(parts, q.pop())
	}
	return parts
}
