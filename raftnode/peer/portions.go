package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// raft bounds the entries of a message by their number, and a message that fails is sent again
// as a whole. Over a slow link one of 512 entries never got through, and the follower stood
// still. So entries go out in portions: what a portion has brought stays.
const (
	// portionBytes is about how much one has, unless a single entry has more.
	portionBytes = 1 << 20
	// portionsTime is after how long raft hears how far the follower is. It then reads the
	// rest of the entries again.
	portionsTime = time.Second
)

// portion is as many of the first entries as go out together.
func portion(entries []*raft.Log) []*raft.Log {
	bytes := 0
	for i, e := range entries {
		if bytes += len(e.Data) + len(e.Extensions); i > 0 && bytes > portionBytes {
			return entries[:i]
		}
	}
	return entries
}

// inPortions sends the entries of a request, until a portion is not taken. The request then has
// those that were: raft goes on behind the last entry in it, and meets there what was wrong.
func inPortions(request *raft.AppendEntriesRequest, send func(*raft.AppendEntriesRequest) (taken bool, err error)) error {
	all := request.Entries
	began := time.Now()
	for done := 0; ; {
		part := *request
		part.Entries = portion(all[done:])
		if done > 0 {
			part.PrevLogEntry = all[done-1].Index
			part.PrevLogTerm = all[done-1].Term
		}
		taken, err := send(&part)
		if done == 0 && (err != nil || !taken) {
			return err
		}
		if err == nil && taken {
			done += len(part.Entries)
		}
		if err != nil || !taken || done == len(all) || time.Since(began) >= portionsTime {
			request.Entries = all[:done]
			return nil
		}
	}
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	first := true
	return inPortions(request, func(part *raft.AppendEntriesRequest) (bool, error) {
		var said raft.AppendEntriesResponse
		err := t.NetworkTransport.AppendEntries(id, target, part, &said)
		if first || (err == nil && said.Success) {
			*response = said
		}
		first = false
		return said.Success, err
	})
}

// AppendEntries implements raft.AppendPipeline. Each portion has an answer of its own.
func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (last raft.AppendFuture, err error) {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()
	err = inPortions(request, func(part *raft.AppendEntriesRequest) (bool, error) {
		if last != nil && p.ended.Load() {
			return false, raft.ErrPipelineShutdown
		}
		sent, err := p.send(part)
		if err == nil {
			last = sent
		}
		return err == nil, err
	})
	return last, err
}
