package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// raft tells a follower of a commit with the next entries, or else after CommitTimeout. Readers on the follower would
// wait that long for the last write, and a short timeout costs too much on idle nodes. So each pipeline sends a commit
// notice: the AppendEntries RPC without entries that raft itself would send later.

// noticeDelay is how long a notice waits for the next entries, which would make it unnecessary.
const noticeDelay = time.Millisecond

// Leader is the part of *raft.Raft that commit notices need.
type Leader interface {
	CommitIndex() uint64
	CurrentTerm() uint64
}

// Committed schedules a commit notice to every follower that has an open pipeline. It does not block.
func (t *Transport) Committed(leader Leader) { t.scheduleNotices(leader, true) }

// CommittedForReaders is like Committed, but skips the followers that have no readers.
func (t *Transport) CommittedForReaders(leader Leader) { t.scheduleNotices(leader, false) }

// scheduleNotices signals the pipelines: all of them, or only those to followers with readers. A pipeline that already
// has a signal pending needs no second one.
func (t *Transport) scheduleNotices(leader Leader, all bool) {
	for key := range t.pipelines.Range {
		if p := key.(*pipeline); all || !p.unread.Load() {
			select {
			case p.committed <- leader:
			default:
			}
		}
	}
}

// SetUnread records whether a follower is without readers: unread is true if no client has recently read, or waited for, the
// partition logs in that follower's state. It has nothing to do with unread messages. The leader calls it after each poll of the
// follower, and CommittedForReaders then skips the followers without readers. A new pipeline assumes that there are some.
func (t *Transport) SetUnread(id raft.ServerID, unread bool) {
	for p, to := range t.pipelines.Range {
		if to == id {
			p.(*pipeline).unread.Store(unread)
		}
	}
}

// runNotices sends a notice noticeDelay after each signal, until the pipeline is closed.
func (p *pipeline) runNotices() {
	for {
		select {
		case leader := <-p.committed:
			minCommit := leader.CommitIndex()
			select {
			case <-time.After(noticeDelay):
				p.sendNotice(leader, minCommit)
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// sendNotice sends the leader's commit index to the follower, unless an earlier message has already carried minCommit.
func (p *pipeline) sendNotice(leader Leader, minCommit uint64) {
	p.sendLock <- struct{}{}
	defer func() { <-p.sendLock }()
	// The term is read after the commit index. If it still equals the term of the pipeline's messages, the index cannot
	// have come from another leader.
	m := p.sent
	commit := leader.CommitIndex()
	if leader.CurrentTerm() != m.Term || m.LeaderCommitIndex >= minCommit || p.ended.Load() {
		return
	}
	// A follower commits whatever its own log has up to the index that it is told. The message only verifies that log up
	// to PrevLogEntry, so a higher index could commit stale entries of an earlier leader.
	if commit <= m.PrevLogEntry {
		m.LeaderCommitIndex = commit
		_, _ = p.send(&m) // raft notices a broken connection with its own next message
	}
}

// send sends m, and stores in p.sent the message without entries that would follow it. The caller must hold p.sendLock.
func (p *pipeline) send(m *raft.AppendEntriesRequest) (raft.AppendFuture, error) {
	next := *m
	if n := len(m.Entries); n > 0 {
		next.PrevLogTerm = m.Entries[n-1].Term
		next.PrevLogEntry = m.Entries[n-1].Index
		next.Entries = nil
	}
	future, err := p.AppendPipeline.AppendEntries(m, new(raft.AppendEntriesResponse))
	if err == nil {
		p.sent = next
	}
	return future, err
}
