package api

import (
	"context"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// do executes one call of a Remote.
func (r *Remote) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	v := verbs[name]
	o, err := optionsOf(v, opts)
	if err != nil {
		return nil, err
	}
	if r.ClusterID() == "" {
		return nil, ops.Errorf(ops.NoLeader, "%v", r.Ready())
	}
	var response any
	var info Info
	if v.write {
		response, info, err = r.write(ctx, v, req)
	} else {
		response, info, err = r.read(ctx, v, req, o.read)
	}
	if o.info != nil {
		*o.info = info
	}
	return response, err
}

// call counts a call in the metrics, and sends it.
func (r *Remote) call(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	kind := read.Level.String()
	if v.write {
		kind = "write"
	}
	r.metrics.calls.WithLabelValues(v.name, kind).Inc()
	return r.client.call(ctx, v, req, read)
}

// write sends a write. Before it returns, it makes the write visible to this broker's later stale reads, waiting fetches and access
// checks, as it would be on a broker inside a node.
func (r *Remote) write(ctx context.Context, v *verb, req ops.Request) (response any, info Info, err error) {
	if beat, ok := req.(*ops.BrokerHeartbeatRequest); ok {
		if req, err = r.completeHeartbeat(ctx, *beat); err != nil {
			return nil, info, err
		}
	}
	if report, ok := req.(*ReportHealthRequest); ok {
		req = r.withLeaderPath(*report)
	}
	if response, info, err = r.call(ctx, v, req, raftnode.ReadOptions{}); err != nil || info.Index == 0 {
		return response, info, err
	}
	// Offset commits are frequent, and are only ever read linearizably, so fetches need not wait for a follower to apply them.
	if v.name != "commit-offsets" {
		r.raiseMinReadIndex(info.Index)
	}
	if logs := logsChangedBy(req); len(logs) > 0 {
		r.logs.notify(LogChanges{Index: info.Index, Logs: logs})
	}
	if change, ok := response.(accessChange); ok && change.Change().Error == ops.None {
		r.awaitAccess(ctx, info.Index)
	}
	return response, info, nil
}

// completeHeartbeat waits for a feed, and adds the broker's reports to a heartbeat. A broker without a feed would miss the commits of
// others, so its heartbeats must fail until it is fenced.
func (r *Remote) completeHeartbeat(ctx context.Context, beat ops.BrokerHeartbeatRequest) (ops.Request, error) {
	if r.await(ctx, func() bool { return r.hasFeed }) != nil {
		return nil, ops.Errorf(ops.NoLeader, "no node streams changes to this broker")
	}
	if lag := r.mergeLag.Load(); lag != nil {
		beat.MergeLagMs = (*lag)().Milliseconds()
	}
	beat.Usage = r.usageText()
	return &beat, nil
}

// withLeaderPath adds to a report that the leader is cut off, unless the broker has a worse problem.
func (r *Remote) withLeaderPath(report ReportHealthRequest) *ReportHealthRequest {
	if endpoint := r.client.cutOffLeader(); endpoint != "" && report.Cause == "" {
		report.Cause = CauseLeaderPath
		report.Detail = "it gets no response from the leader at " + hostOf(endpoint) + ", and sends its calls through another node"
	}
	return &report
}

// hostOf returns the host and port of an endpoint, and thus omits any credentials in its URL.
func hostOf(endpoint string) string {
	u, _ := url.Parse(endpoint) // the configuration was validated
	return u.Host
}

// logsChangedBy returns the logs whose waiting fetches must be woken by a write, without waiting for the feed to report it.
func logsChangedBy(req ops.Request) []ops.LogRef {
	var logs []ops.LogRef
	switch r := req.(type) {
	case *ops.CommitFileRequest:
		for i := range r.Batches {
			logs = append(logs, ops.LogRef{TopicID: r.Batches[i].TopicID, Partition: r.Batches[i].Partition})
		}
	case *ops.CommitCopyRequest:
		for i := range r.Partitions {
			logs = append(logs, ops.LogRef{TopicID: r.Partitions[i].TopicID, Partition: r.Partitions[i].Partition})
		}
	case *ops.DeleteRecordsRequest:
		for _, d := range r.Requests {
			logs = append(logs, ops.LogRef{TopicID: d.TopicID, Partition: d.Partition})
		}
	}
	return logs
}

// awaitAccess waits until this broker enforces the users and ACLs as of index, so that a client that has changed them here sees the
// effect at once. It waits as long as the leader waits for a node.
func (r *Remote) awaitAccess(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	// A timeout is no error, since the change has been made.
	_ = r.await(ctx, func() bool { return r.accessIndex >= index })
}

// maxLeaderReads bounds the reads with policy.Policy.SharesReadIndex that this broker has at the leader at a time.
const maxLeaderReads = 2

// read sends a read, and keeps the broker's stale reads monotonic.
func (r *Remote) read(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	if read.Level == raftnode.Linearizable && v.sharesReadIndex {
		if r.readIndex.direct.Add(1) <= maxLeaderReads {
			defer r.readIndex.direct.Add(-1)
			return r.call(ctx, v, req, read)
		}
		r.readIndex.direct.Add(-1)
		// This is Raft's ReadIndex: a state that has applied the leader's index, as of a moment after the call began, contains every
		// write that was acknowledged before the call. So the stale read is linearizable, and a follower does the work.
		index, err := r.leaderIndex(ctx)
		if err != nil {
			return nil, Info{}, err
		}
		read = raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: index}
	}
	if read.Level == raftnode.Linearizable || v.admin {
		return r.call(ctx, v, req, read)
	}
	read.MinIndex = max(read.MinIndex, r.minReadIndex.Load())
	response, info, err := r.call(ctx, v, req, read)
	// The next read may go to another node, and must not see an older state.
	r.raiseMinReadIndex(info.AppliedIndex)
	return response, info, err
}

// readIndexBatcher lets concurrent reads share requests for the leader's index. One request is in flight at a time.
type readIndexBatcher struct {
	// direct counts the reads that were sent to the leader itself.
	direct atomic.Int32

	// mu guards the fields below. No other lock is taken while it is held.
	mu sync.Mutex
	// next is the request that has not been sent yet. A caller must never join the one in flight: the leader may have served that
	// before a write that was acknowledged before the caller began.
	next *readIndexCall
	// sending means that the goroutine of sendReadIndexRequests is running.
	sending bool
}

// readIndexCall is one request for the leader's index. index and err are set before done is closed.
type readIndexCall struct {
	done  chan struct{}
	index uint64
	err   error
}

// leaderIndex returns a Raft index that includes every write that was acknowledged before the call.
func (r *Remote) leaderIndex(ctx context.Context) (uint64, error) {
	batcher := &r.readIndex
	batcher.mu.Lock()
	if batcher.next == nil {
		batcher.next = &readIndexCall{done: make(chan struct{})}
	}
	request := batcher.next
	if !batcher.sending {
		batcher.sending = true
		go r.sendReadIndexRequests()
	}
	batcher.mu.Unlock()
	if err := wake.Wait(ctx, request.done); err != nil {
		return 0, err
	}
	return request.index, request.err
}

// sendReadIndexRequests sends one request after the other. It returns when no caller is waiting; after Close, the requests fail at
// once.
func (r *Remote) sendReadIndexRequests() {
	for batcher := &r.readIndex; ; {
		batcher.mu.Lock()
		request := batcher.next
		batcher.next = nil
		batcher.sending = request != nil
		batcher.mu.Unlock()
		if request == nil {
			return
		}
		_, info, err := r.call(r.ctx, verbs["get-log-info"], &ops.GetLogInfoRequest{}, raftnode.ReadOptions{})
		request.index = info.AppliedIndex
		request.err = err
		close(request.done)
	}
}
