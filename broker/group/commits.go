package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// Commit is an OffsetCommit whose topics have been resolved. For a commit by a non-member, such as a simple consumer or a tool that resets
// offsets, Generation is -1, and Member and Instance are empty.
type Commit struct {
	Group, Member, Instance string
	Generation              int32
	Offsets                 []ops.CommittedOffset
	// WithoutEpoch is set for an OffsetCommit below version 9, which members of the consumer protocol may not use.
	WithoutEpoch bool
	// Transaction is set for a TxnOffsetCommit, whose offsets are pending until the transaction ends.
	Transaction *Transaction
}

// Transaction identifies the producer of a transactional commit. The caller must check that the control plane supports transactions and
// accepts these values, because the commit shares a request with the commits of other groups.
type Transaction struct {
	ID            string
	ProducerID    int64
	ProducerEpoch int16
	// AddsGroup adds the group to the transaction (transaction version 2).
	AddsGroup bool
	// If ChecksNumber is set, the offsets may join only the transaction that Number identifies (transaction version 1).
	ChecksNumber bool
	Number       int64
}

// Commit queues an offset commit. The commits of a group are applied in the order of these calls. The returned function waits for the
// outcome: either one error code for the whole commit, or one code for each offset.
func (c *Coordinator) Commit(r Commit) (wait func() (code int16, each []int16)) {
	w := &commit{Commit: r, each: make([]int16, len(r.Offsets)), done: make(chan struct{})}
	// A commit by a non-member creates the group if the group does not exist.
	c.withGroup(r.Group, intent(r.Generation < 0), func(g *group, code int16) {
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

// checkCommit returns 0 if the sender may commit now, and otherwise the error code.
func (g *group) checkCommit(r *Commit) int16 {
	if g.isShare() {
		return kerr.GroupIDNotFound.Code
	}
	// A non-member, such as a tool that resets offsets, may commit while the group has no members.
	if r.Generation < 0 && g.phase == empty {
		// As in Kafka, such a commit creates the group.
		g.created = true
		return 0
	}
	if r.Transaction != nil && r.Generation < 0 && r.Member == "" && r.Instance == "" {
		return 0 // producers from before KIP-447 send no member id
	}
	if g.consumer != nil {
		return g.consumer.checkCommit(r)
	}
	var instance *string
	if r.Instance != "" {
		instance = &r.Instance
	}
	// The sender is not a current member. If the group does not exist either, the error code depends on the kind of request.
	if code := g.check(r.Member, instance); code != 0 {
		switch {
		case g.exists():
			return code
		case r.Transaction != nil:
			return kerr.GroupIDNotFound.Code
		case r.WithoutEpoch:
			return kerr.IllegalGeneration.Code // as Kafka responds below version 9
		case g.term.clusterEpoch() > 0: // a restore may have removed the group; this code makes its members rejoin
			return kerr.UnknownMemberID.Code
		}
		return kerr.GroupIDNotFound.Code
	}
	if r.Generation != g.generationOf(g.members[r.Member]) {
		return kerr.IllegalGeneration.Code
	}
	if g.phase == completing && r.Transaction == nil {
		return kerr.RebalanceInProgress.Code
	}
	if r.Transaction == nil { // a producer's request does not show that the consumer is alive
		g.renewSession(g.members[r.Member])
	}
	return 0
}

// commit is a queued commit, whose caller waits for the outcome.
type commit struct {
	Commit
	code int16
	each []int16
	left int // the number of parts without an outcome
	done chan struct{}
}

// isDone reports whether the offset commit has its outcome.
func (w *commit) isDone() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// finish sets the outcome of the commit. Only the first call has an effect.
func (w *commit) finish(code int16) {
	if !w.isDone() {
		w.code = code
		close(w.done)
	}
}

// commitPart is the part of a commit that goes into one request.
type commitPart struct {
	commit  *commit
	group   *group
	indexes []int // the positions of the part's offsets in the commit
	bytes   int
	request ops.OffsetCommit

	after func() // if set, the part is a barrier, and after is called once the group's earlier commits have completed
}

// commits is the commit pipeline that all groups share.
type commits struct {
	commitQueue
	inFlight []*commitPart // the parts of the request in flight
	running  bool
	sequence int64 // the sequence number of the last queued part

	sent    time.Time       // when the last request was sent
	sendNow chan struct{}   // signalled to end the linger
	idle    []chan struct{} // closed when no commit is left
}

// Each request costs a Raft log entry, so requests are at least commitLinger apart. The linger is skipped for a client that commits again
// within frequentCommitInterval, because such a client probably commits synchronously. Transactional commits are always synchronous, so
// they skip the linger too.
const commitLinger, frequentCommitInterval = 100 * time.Millisecond, time.Second

const (
	maxMetadata    = 4096      // bytes of metadata per offset, as in Kafka
	maxPartBytes   = 64 << 10  // the size at which a commit is split into another part
	maxSentBytes   = 512 << 10 // the size limit of one request: half a Raft log entry
	maxQueuedBytes = 64 << 20
)

// commit validates the offsets of a commit, splits the valid offsets into parts that each fit in a request to the control plane, and queues
// the parts. w.each gets the error code of each invalid offset.
func (g *group) commit(w *commit) {
	t := g.term
	if !t.commits.admits(g.id) {
		w.finish(kerr.CoordinatorLoadInProgress.Code) // the client retries at this coordinator
		return
	}
	var p *commitPart
	var parts []*commitPart
	for i, o := range w.Offsets {
		if w.each[i] = checkOffset(&o); w.each[i] != 0 {
			continue
		}
		if p == nil || p.bytes > maxPartBytes || len(p.indexes) >= min(t.limits.Items, t.limits.AnswerRows) {
			p = g.newPart(w)
			parts = append(parts, p)
		}
		p.indexes = append(p.indexes, i)
		p.request.Offsets = append(p.request.Offsets, o)
		p.bytes += 64 + len(o.Metadata)
	}
	for _, p := range parts {
		t.enqueue(p)
	}
	// w.left counts the parts, so no offset was valid.
	if w.left == 0 {
		w.finish(0)
		return
	}
	// A client that probably waits for each commit skips the linger, which is the pause in which commits are batched.
	last := g.lastCommit(w.Member)
	now := t.now()
	if now.Sub(*last) < frequentCommitInterval || w.Transaction != nil {
		t.commits.skipLinger()
	}
	*last = now
}

// lastCommit returns a pointer to the time of a member's last commit. All non-members of a group share one timestamp. commit uses the time
// to recognize a client that commits frequently, and so probably waits for each response.
func (g *group) lastCommit(member string) *time.Time {
	if m := g.members[member]; m != nil {
		return &m.committed
	}
	if g.consumer != nil && g.consumer.members[member] != nil {
		return &g.consumer.members[member].committed
	}
	return &g.committed
}

// checkOffset normalizes an offset for the control plane, or returns an error code if the offset is invalid. The offset will share a
// request with the commits of other groups, and must not make the shared request fail.
func checkOffset(o *ops.CommittedOffset) int16 {
	o.Metadata = validText(o.Metadata)
	o.LeaderEpoch = max(o.LeaderEpoch, -1)
	switch {
	case len(o.Metadata) > maxMetadata:
		return kerr.OffsetMetadataTooLarge.Code
	case o.Partition < 0:
		return kerr.InvalidRequest.Code
	}
	return 0
}

// newPart adds an empty part to a commit. A large commit is split into parts that each fit in a request. Each part gets the next sequence
// number, with which the control plane keeps a delayed part from overwriting the offsets of a later part.
func (g *group) newPart(w *commit) *commitPart {
	t := g.term
	t.commits.sequence++
	p := &commitPart{
		commit:  w,
		group:   g,
		bytes:   64 + len(g.id),
		request: ops.OffsetCommit{GroupID: g.id, GroupEpoch: g.epoch, Sequence: t.commits.sequence},
	}
	if in := w.Transaction; in != nil {
		p.request.TransactionalID = in.ID
		p.request.ProducerID = in.ProducerID
		p.request.ProducerEpoch = in.ProducerEpoch
		p.request.AddsGroup = in.AddsGroup
		p.request.ChecksNumber = in.ChecksNumber
		p.request.TransactionNumber = in.Number
		p.bytes += 64 + len(in.ID)
	}
	w.left++
	return p
}

// enqueue queues a part of a commit, and starts commitAll, which sends the commits, unless commitAll is running.
func (t *term) enqueue(p *commitPart) {
	t.commits.push(p)
	if !t.commits.running {
		t.commits.running = true
		t.running.Go(t.commitAll)
	}
}

// afterCommits calls do, under the lock, once all commits that the group has queued so far have an outcome. If commits are pending, do is
// queued behind them as a barrier, and the queue is sent without the usual pause for batching (the linger).
func (g *group) afterCommits(do func()) {
	if t := g.term; t.commits.running {
		t.enqueue(&commitPart{group: g, after: do})
		t.commits.skipLinger()
	} else {
		do()
	}
}

// failAll fails all commits. A commit in flight may still be applied, and so gets COORDINATOR_NOT_AVAILABLE: NOT_COORDINATOR would imply
// that the commit had no effect.
func (c *commits) failAll() {
	for _, p := range c.inFlight {
		p.commit.finish(kerr.CoordinatorNotAvailable.Code)
	}
	for _, p := range c.drain() {
		// A part without a commit is a barrier: a callback of afterCommits.
		if p.commit != nil {
			p.commit.finish(kerr.NotCoordinator.Code)
		}
	}
	c.inFlight = nil
}

// skipLinger makes commitAll send the queued commits immediately.
func (c *commits) skipLinger() { wake.One(c.sendNow) }

// lingerForCommits waits until commitLinger has passed since the last request, so that more offset commits share the next request.
// skipLinger ends the wait early.
func (t *term) lingerForCommits() {
	t.mu.Lock()
	left := t.commits.sent.Add(t.commitLinger).Sub(t.now())
	t.mu.Unlock()
	if left <= 0 {
		return
	}
	timer := t.config.Clock.NewTimer(left)
	defer timer.Stop()
	select {
	case <-timer.Chan():
	case <-t.commits.sendNow:
	case <-t.ctx.Done():
	}
}

// commitAll sends the queued commits, one request at a time, until the queue is empty.
func (t *term) commitAll() {
	for {
		t.lingerForCommits()
		batch := t.nextCommits()
		if len(batch) == 0 {
			return
		}
		reply, code := t.send(batch)
		t.completeCommits(batch, reply, code)
	}
}

// nextCommits dequeues the parts for the next request, up to the request's size limits. A part with p.after is a barrier, a callback that
// must run after the group's earlier commits have completed. A barrier therefore ends the request if the request already has a part of the
// same group, and otherwise runs now. An empty result means that the queue is empty and commitAll must stop.
func (t *term) nextCommits() []*commitPart {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &t.commits
	size := 0
	offsets := 0
	c.inFlight = nil
	c.sent = t.now()
	select {
	case <-c.sendNow: // this request serves the pending signal
	default:
	}
	sending := map[string]bool{}
	for p := c.peek(); p != nil; p = c.peek() {
		full := size+p.bytes > min(maxSentBytes, t.limits.RequestBytes/2) ||
			offsets+len(p.indexes) > t.limits.AnswerRows || len(c.inFlight) >= t.limits.Items
		if (len(c.inFlight) > 0 && full) || (p.after != nil && sending[p.group.id]) {
			break
		}
		c.pop()
		switch {
		case p.after != nil:
			p.after()
		case p.group.dropped:
			p.commit.finish(kerr.NotCoordinator.Code)
		default:
			c.inFlight = append(c.inFlight, p)
			sending[p.group.id] = true
			size += p.bytes
			offsets += len(p.indexes)
		}
	}
	if c.peek() != nil {
		c.skipLinger() // the remaining parts did not fit, and have already lingered
	}
	c.running = len(c.inFlight) > 0
	if !c.running {
		// Notify Resign, which waits for the last commit.
		for _, idle := range c.idle {
			close(idle)
		}
		c.idle = nil
	}
	return c.inFlight
}

// send sends a batch of commits to the control plane. A failure is retried only if the error guarantees that nothing was applied, because a
// late duplicate could overwrite later commits.
func (t *term) send(batch []*commitPart) (*ops.CommitOffsetsResponse, int16) {
	request := &ops.CommitOffsetsRequest{Commits: make([]ops.OffsetCommit, len(batch))}
	for i, p := range batch {
		request.Commits[i] = p.request
	}
	for began, retry := t.now(), 0; ; {
		reply, err := t.plane.CommitOffsets(t.ctx, request)
		if err == nil {
			return reply, 0
		}
		t.config.Logger.Warn("kafka: offset commit failed", "commits", len(batch), "error", err)
		if classifyError(err) != retriableError || t.now().Sub(began) > retryTimeout || !t.backOff(&retry) {
			return nil, clientErrorCode(err)
		}
	}
}

// completeCommits passes the outcome of one request to the commits in its batch. A nonzero code means that the whole request failed.
func (t *term) completeCommits(batch []*commitPart, reply *ops.CommitOffsetsResponse, code int16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, p := range batch {
		t.metrics.commits.Inc()
		if code != 0 {
			t.metrics.notCommitted.Inc()
			p.commit.finish(code)
			continue
		}
		p.complete(&reply.Commits[i])
	}
}

// complete passes the control plane's result for one part of an offset commit on to the whole commit, which finishes with its last part.
// The group is dropped if this broker is no longer the coordinator.
func (p *commitPart) complete(a *ops.CommittedOffsets) {
	if a.Error != ops.None && a.Error != ops.NotCoordinator { // the transaction checks rejected the commit
		p.commit.finish(errcode.Of(a.Error))
		return
	}
	if a.Error != ops.None {
		p.commit.finish(kerr.NotCoordinator.Code)
		if !p.group.dropped {
			p.group.drop(kerr.NotCoordinator.Code)
		}
		return
	}
	// The group now has committed offsets, and so exists.
	p.group.persisted = true
	if p.commit.isDone() {
		return // the caller may be reading the error codes already
	}
	for i, e := range a.Errors {
		if e != ops.None {
			// p.indexes maps the part's offsets to their positions in the commit.
			p.commit.each[p.indexes[i]] = kerr.UnknownTopicOrPartition.Code
		}
	}
	if p.commit.left--; p.commit.left == 0 {
		p.commit.finish(0)
	}
}
