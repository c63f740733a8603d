package group

// commitQueue holds the waiting commits. It serves the groups round-robin, one part each and in order within a group, so a
// group that commits in a loop delays only itself.
type commitQueue struct {
	backlogs map[string]*backlog // by the group's id, because a group may be loaded again while its commits wait
	turns    []*backlog
	bytes    int
}

// backlog is never empty.
type backlog struct {
	parts []*commitPart
	bytes int
}

// reservedBytes beyond maxQueuedBytes are for the groups that have not filled the queue.
const reservedBytes = 32 << 20

func (q *commitQueue) admits(group string) bool {
	if b := q.backlogs[group]; b != nil && b.bytes > maxPartBytes {
		return q.bytes <= maxQueuedBytes
	}
	return q.bytes <= maxQueuedBytes+reservedBytes
}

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

// peek returns the part whose turn it is; nil if none waits.
func (q *commitQueue) peek() *commitPart {
	if len(q.turns) == 0 {
		return nil
	}
	return q.turns[0].parts[0]
}

// pop removes that part, and gives the turn to the next group.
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
