package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// raft tells a follower of a commit with the next entries, or after its CommitTimeout. Readers there would wait that
// long for the last write, and a short timeout costs nodes at rest too much. So a pipeline sends a notice: the message
// without entries that raft would send later.

// noticeAfter leaves time for the next entries, which make a notice needless.
const noticeAfter = time.Millisecond

// Leader is what notices need of raft.
type Leader interface {
	CommitIndex() uint64
	CurrentTerm() uint64
}

// Committed has the followers, if there are any, hear of the leader's commit index soon.
func (t *Transport) Committed(leader Leader) { t.tell(leader, true) }

// CommittedForReaders is Committed, but for the followers that have no readers.
func (t *Transport) CommittedForReaders(leader Leader) { t.tell(leader, false) }

func (t *Transport) tell(leader Leader, all bool) {
	for key := range t.pipelines.Range {
		if p := key.(*pipeline); all || !p.unread.Load() {
			select {
			case p.committed <- leader:
			default:
			}
		}
	}
}

// SetUnread says whether a follower is without readers. A new connection assumes that it has some.
func (t *Transport) SetUnread(id raft.ServerID, unread bool) {
	for p, to := range t.pipelines.Range {
		if to == id {
			p.(*pipeline).unread.Store(unread)
		}
	}
}

func (p *pipeline) giveNotices() {
	for {
		select {
		case leader := <-p.committed:
			news := leader.CommitIndex()
			select {
			case <-time.After(noticeAfter):
				p.notice(leader, news)
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// notice sends one, unless the follower was told of the index.
func (p *pipeline) notice(leader Leader, news uint64) {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	// The term is read last: if it is still that of the messages, no other leader has decided this commit index.
	m := p.sent
	commit := leader.CommitIndex()
	if leader.CurrentTerm() != m.Term || m.LeaderCommitIndex >= news || p.ended.Load() {
		return
	}
	// A follower believes the index of whatever its log holds there, so it must not pass what the message vouches for.
	if commit <= m.PrevLogEntry {
		m.LeaderCommitIndex = commit
		_, _ = p.send(&m) // raft meets a broken connection with its own next message
	}
}

// send notes what a message without entries would look like behind this one. It needs sending.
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
