package peer

import (
	"time"

	"github.com/hashicorp/raft"
)

// raft limits an AppendEntries RPC by the number of entries only, and resends a failed one whole. Over a slow link, a
// message of 512 large entries may never get through, and the follower makes no progress. So entries are sent in chunks,
// and the follower keeps each chunk that arrives.
const (
	// chunkBytes bounds the size of a chunk, unless a single entry is larger.
	chunkBytes = 1 << 20
	// chunkingTimeLimit is how long chunks are sent before raft is told the follower's progress. raft then reads the
	// remaining entries again.
	chunkingTimeLimit = time.Second
)

// firstChunk returns the longest prefix of entries that fits in chunkBytes, but at least one entry if there is any.
func firstChunk(entries []*raft.Log) []*raft.Log {
	bytes := 0
	for i, e := range entries {
		bytes += len(e.Data) + len(e.Extensions)
		if i > 0 && bytes > chunkBytes {
			return entries[:i]
		}
	}
	return entries
}

// sendInChunks calls send for successive chunks of the request's entries, each as a valid AppendEntries RPC. It stops at
// the first chunk that fails, or after chunkingTimeLimit. If the first chunk fails, its error is returned. Otherwise the
// error is nil, and request.Entries is truncated to the accepted entries.
func sendInChunks(request *raft.AppendEntriesRequest, send func(*raft.AppendEntriesRequest) (accepted bool, err error)) error {
	all := request.Entries
	began := time.Now()
	for done := 0; ; {
		chunk := *request
		chunk.Entries = firstChunk(all[done:])
		if done > 0 {
			chunk.PrevLogEntry = all[done-1].Index
			chunk.PrevLogTerm = all[done-1].Term
		}
		accepted, err := send(&chunk)
		if done == 0 && (err != nil || !accepted) {
			return err
		}
		if err == nil && accepted {
			done += len(chunk.Entries)
		}
		if err != nil || !accepted || done == len(all) || time.Since(began) >= chunkingTimeLimit {
			// Invariant: after a success, the request holds only entries that the follower accepted. raft advances the
			// follower's match index to the last of them, so leaving more would count unreplicated entries towards a
			// commit. raft then sends the rest again, and sees any error itself.
			request.Entries = all[:done]
			return nil
		}
	}
}

// AppendEntries implements raft.Transport. It sends the entries in chunks. response is that of the last accepted chunk,
// or of the first chunk if that was rejected.
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	first := true
	return sendInChunks(request, func(chunk *raft.AppendEntriesRequest) (bool, error) {
		var chunkResponse raft.AppendEntriesResponse
		err := t.NetworkTransport.AppendEntries(id, target, chunk, &chunkResponse)
		if first || (err == nil && chunkResponse.Success) {
			*response = chunkResponse
		}
		first = false
		return chunkResponse.Success, err
	})
}

// AppendEntries implements raft.AppendPipeline. It sends the entries in chunks, each with its own response, and returns
// the future of the last one that was sent.
func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (last raft.AppendFuture, err error) {
	p.sendLock <- struct{}{}
	defer func() { <-p.sendLock }()
	err = sendInChunks(request, func(chunk *raft.AppendEntriesRequest) (bool, error) {
		// Once the follower has rejected a message, it would reject the remaining chunks too.
		if last != nil && p.ended.Load() {
			return false, raft.ErrPipelineShutdown
		}
		sent, err := p.send(chunk)
		if err == nil {
			last = sent
		}
		return err == nil, err
	})
	return last, err
}
