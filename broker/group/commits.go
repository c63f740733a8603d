package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// Commit is an OffsetCommit whose topics were looked up. Generation is -1, and Member and
// Instance are empty, where no member commits: simple consumers, and tools that reset offsets.
type Commit struct {
	Group, Member, Instance string
	Generation              int32
	Offsets                 []ops.CommittedOffset
	// WithoutEpoch is set for an OffsetCommit below version 9, which members of the consumer protocol may not use.
	WithoutEpoch bool
	// Transaction is set for a TxnOffsetCommit, whose offsets are pending until the transaction ends.
	Transaction *Transaction
}

// Transaction identifies the producer of a transactional commit. The caller checks that the control plane supports
// transactions and accepts these values: the commit shares a request with those of other groups.
type Transaction struct {
	ID            string
	ProducerID    int64
	ProducerEpoch int16
	// AddsGroup adds the group to the transaction (transaction version 2).
	AddsGroup bool
	// With ChecksNumber the offsets join no transaction but that of Number (transaction version 1).
	ChecksNumber bool
	Number       int64
}

// Commit queues a commit. The commits of a group are carried out in the order of these calls. The returned
// function waits for the outcome: one error for the whole commit, or one for each offset.
func (c *Coordinator) Commit(r Commit) (wait func() (code int16, each []int16)) {
	w := &commit{Commit: r, each: make([]int16, len(r.Offsets)), done: make(chan struct{})}
	c.enter(r.Group, intent(r.Generation < 0), func(g *group, code int16) {
		if code == 0 {
			code = g.checkCommit(&r)
		}
		if code != 0 {
			w.finish(code)
			return
		}
		g.commit(w)
	})
	return func() (int16, []int16) {
		<-w.done
		return w.code, w.each
	}
}

// checkCommit says whether a commit comes from who may commit now.
func (g *group) checkCommit(r *Commit) int16 {
	if r.Generation < 0 && g.phase == empty {
		g.begun = true
		return 0
	}
	if r.Transaction != nil && r.Generation < 0 && r.Member == "" && r.Instance == "" {
		return 0 // producers from before KIP-447 name no member
	}
	if g.consumer != nil {
		return g.consumer.checkCommit(r)
	}
	var instance *string
	if r.Instance != "" {
		instance = &r.Instance
	}
	if code := g.check(r.Member, instance); code != 0 {
		switch {
		case g.exists():
			return code
		case r.Transaction != nil:
			return kerr.GroupIDNotFound.Code
		case !r.WithoutEpoch: // members of the consumer protocol expect neither of the others
			return kerr.UnknownMemberID.Code
		}
		return kerr.IllegalGeneration.Code // Kafka's answer where there is no group
	}
	if r.Generation != g.generationOf(g.members[r.Member]) {
		return kerr.IllegalGeneration.Code
	}
	if g.phase == completing && r.Transaction == nil {
		return kerr.RebalanceInProgress.Code
	}
	if r.Transaction == nil { // a producer's request does not show that the consumer is alive
		g.alive(g.members[r.Member])
	}
	return 0
}

// commit is a queued commit. Somebody waits for its outcome.
type commit struct {
	Commit
	code int16
	each []int16
	left int // parts that have no outcome yet
	done chan struct{}
}

func (w *commit) answered() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// finish answers it, once.
func (w *commit) finish(code int16) {
	if !w.answered() {
		w.code = code
		close(w.done)
	}
}

// part is the part of a commit that goes into one request.
type part struct {
	of      *commit
	group   *group
	at      []int // which of its offsets
	bytes   int
	request ops.OffsetCommit

	after func() // instead of a commit: called when its group's commits before it are carried out
}

// commits are those of all groups.
type commits struct {
	commitQueue
	under    []*part // way
	running  bool
	sequence int64 // of the last one that was taken

	sent  time.Time     // when the last request was
	hurry chan struct{} // holds something when what waits is to be sent at once
}

// Many consumers that commit now and then would cost a log entry each. So requests follow each
// other after gatherFor, unless somebody commits again within oftenWithin, who may well wait for
// each answer before going on. A transaction always does.
const gatherFor, oftenWithin = 100 * time.Millisecond, time.Second

const (
	maxMetadata    = 4096      // bytes with an offset, as for Kafka
	maxPartBytes   = 64 << 10  // of one part
	maxSentBytes   = 512 << 10 // of one request: half a log entry
	maxQueuedBytes = 64 << 20
)

// commit puts a commit into the queue.
func (g *group) commit(w *commit) {
	t := g.term
	if !t.commits.admits(g.id) {
		w.finish(kerr.CoordinatorLoadInProgress.Code) // another try may help, here
		return
	}
	var p *part
	var parts []*part
	negative := t.featureLevel() >= ops.KafkaLevel
	for i, o := range w.Offsets {
		if w.each[i] = checkOffset(&o, negative); w.each[i] != 0 {
			continue
		}
		if p == nil || p.bytes > maxPartBytes || len(p.at) >= min(t.limits.Items, t.limits.AnswerRows) {
			p = g.newPart(w)
			parts = append(parts, p)
		}
		p.at, p.request.Offsets = append(p.at, i), append(p.request.Offsets, o)
		p.bytes += 64 + len(o.Metadata)
	}
	for _, p := range parts {
		t.enqueue(p)
	}
	if w.left == 0 {
		w.finish(0)
		return
	}
	last, now := g.lastCommit(w.Member), t.now()
	if now.Sub(*last) < oftenWithin || w.Transaction != nil {
		t.commits.hasten()
	}
	*last = now
}

// lastCommit is where the time of a member's last commit is kept, or that of anybody else's.
func (g *group) lastCommit(member string) *time.Time {
	if m := g.members[member]; m != nil {
		return &m.committed
	}
	if g.consumer != nil && g.consumer.members[member] != nil {
		return &g.consumer.members[member].committed
	}
	return &g.committed
}

// checkOffset makes an offset one that the control plane accepts, or refuses it: it will share a request with
// the commits of other groups.
func checkOffset(o *ops.CommittedOffset, negative bool) int16 {
	o.Metadata, o.LeaderEpoch = validText(o.Metadata), max(o.LeaderEpoch, -1)
	switch {
	case len(o.Metadata) > maxMetadata:
		return kerr.OffsetMetadataTooLarge.Code
	case o.Offset < 0 && !negative || o.Partition < 0:
		return kerr.InvalidRequest.Code
	}
	return 0
}

func (g *group) newPart(w *commit) *part {
	t := g.term
	t.commits.sequence++
	p := &part{
		of: w, group: g, bytes: 64 + len(g.id), request: ops.OffsetCommit{GroupID: g.id, GroupEpoch: g.epoch, Sequence: t.commits.sequence},
	}
	if in := w.Transaction; in != nil {
		p.request.TransactionalID = in.ID
		p.request.ProducerID = in.ProducerID
		p.request.ProducerEpoch = in.ProducerEpoch
		p.request.AddsGroup = in.AddsGroup
		p.request.ChecksNumber, p.request.TransactionNumber = in.ChecksNumber, in.Number
		p.bytes += 64 + len(in.ID)
	}
	w.left++
	return p
}

func (t *term) enqueue(p *part) {
	t.commits.push(p)
	if !t.commits.running {
		t.commits.running = true
		t.running.Go(t.commitAll)
	}
}

// afterCommits calls do, under the lock, when the group's commits so far have an outcome.
func (g *group) afterCommits(do func()) {
	if t := g.term; t.commits.running {
		t.enqueue(&part{group: g, after: do})
		t.commits.hasten()
	} else {
		do()
	}
}

// refuse answers all commits with an error. One that is under way may still be carried out.
func (c *commits) refuse(code int16) {
	for _, p := range append(c.under, c.drain()...) {
		if p.of != nil {
			p.of.finish(code)
		}
	}
	c.under = nil
}

// hasten has what waits sent at once.
func (c *commits) hasten() { wake.One(c.hurry) }

// gather waits until the next request may be sent.
func (t *term) gather() {
	t.mu.Lock()
	left := t.commits.sent.Add(t.gatherFor).Sub(t.now())
	t.mu.Unlock()
	if left <= 0 {
		return
	}
	timer := t.config.Clock.NewTimer(left)
	defer timer.Stop()
	select {
	case <-timer.Chan():
	case <-t.commits.hurry:
	case <-t.ctx.Done():
	}
}

// commitAll carries out commits until there are none, one request after the other.
func (t *term) commitAll() {
	for {
		t.gather()
		batch := t.nextCommits()
		if len(batch) == 0 {
			return
		}
		answer, code := t.send(batch)
		t.settleCommits(batch, answer, code)
	}
}

func (t *term) nextCommits() []*part {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, size, offsets := &t.commits, 0, 0
	c.under, c.sent = nil, t.now()
	select {
	case <-c.hurry: // whoever asked for it is served now
	default:
	}
	sending := map[string]bool{}
	for p := c.peek(); p != nil; p = c.peek() {
		full := size+p.bytes > min(maxSentBytes, t.limits.RequestBytes/2) ||
			offsets+len(p.at) > t.limits.AnswerRows || len(c.under) >= t.limits.Items
		if len(c.under) > 0 && full || p.after != nil && sending[p.group.id] {
			break
		}
		c.pop()
		switch {
		case p.after != nil:
			p.after()
		case p.group.gone:
			p.of.finish(kerr.NotCoordinator.Code)
		default:
			c.under, sending[p.group.id] = append(c.under, p), true
			size, offsets = size+p.bytes, offsets+len(p.at)
		}
	}
	if c.peek() != nil {
		c.hasten() // it did not fit, and has waited
	}
	c.running = len(c.under) > 0
	return c.under
}

// send commits a batch. It sends again only if the answer says that nothing was done: a late copy
// could undo later commits.
func (t *term) send(batch []*part) (*ops.CommitOffsetsResponse, int16) {
	request := &ops.CommitOffsetsRequest{Commits: make([]ops.OffsetCommit, len(batch))}
	for i, p := range batch {
		request.Commits[i] = p.request
	}
	for began, retry := t.now(), 0; ; {
		answer, err := t.plane.CommitOffsets(t.ctx, request)
		if err == nil {
			return answer, 0
		}
		t.config.Logger.Warn("kafka: offset commit failed", "commits", len(batch), "error", err)
		if kindOf(err) != later || t.now().Sub(began) > patience || !t.wait(&retry) {
			return nil, told(err)
		}
	}
}

func (t *term) settleCommits(batch []*part, answer *ops.CommitOffsetsResponse, code int16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, p := range batch {
		t.metrics.commits.Inc()
		if code != 0 {
			t.metrics.notCommitted.Inc()
			p.of.finish(code)
			continue
		}
		p.settle(&answer.Commits[i])
	}
}

func (p *part) settle(a *ops.CommittedOffsets) {
	if a.Error != ops.None && a.Error != ops.NotCoordinator { // its transaction refused it
		p.of.finish(errcode.Of(a.Error))
		return
	}
	if a.Error != ops.None {
		p.of.finish(kerr.NotCoordinator.Code)
		if !p.group.gone {
			p.group.drop(kerr.NotCoordinator.Code)
		}
		return
	}
	p.group.kept = true
	if p.of.answered() {
		return // its reader has the errors
	}
	for i, e := range a.Errors {
		if e != ops.None {
			p.of.each[p.at[i]] = kerr.UnknownTopicOrPartition.Code
		}
	}
	if p.of.left--; p.of.left == 0 {
		p.of.finish(0)
	}
}
