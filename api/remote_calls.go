package api

import (
	"context"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// do carries out one call of a Remote.
func (r *Remote) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	v := verbs[name]
	o, err := optionsOf(v, opts)
	if err != nil {
		return nil, err
	}
	if r.ClusterID() == "" {
		return nil, ops.Errorf(ops.NoLeader, "%v", r.Ready())
	}
	var answer any
	var info Info
	if v.write {
		answer, info, err = r.write(ctx, v, req)
	} else {
		answer, info, err = r.read(ctx, v, req, o.read)
	}
	if o.info != nil {
		*o.info = info
	}
	return answer, err
}

func (r *Remote) call(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	kind := read.Level.String()
	if v.write {
		kind = "write"
	}
	r.metrics.calls.WithLabelValues(v.name, kind).Inc()
	return r.client.call(ctx, v, req, read)
}

func (r *Remote) write(ctx context.Context, v *verb, req ops.Request) (answer any, info Info, err error) {
	if beat, ok := req.(*ops.BrokerHeartbeatRequest); ok {
		if req, err = r.heartbeat(ctx, *beat); err != nil {
			return nil, info, err
		}
	}
	if report, ok := req.(*ReportHealthRequest); ok {
		req = r.withLeaderPath(*report)
	}
	if answer, info, err = r.call(ctx, v, req, raftnode.ReadOptions{}); err != nil || info.Index == 0 {
		return answer, info, err
	}
	if v.name != "commit-offsets" { // frequent, and read only linearizably: fetches need not wait for it
		r.raiseFloor(info.Index)
	}
	if logs := logsChangedBy(req); len(logs) > 0 {
		r.logs.notify(LogChanges{Index: info.Index, Logs: logs})
	}
	if change, ok := answer.(accessChange); ok && change.Change().Error == ops.None {
		r.awaitAccess(ctx, info.Index)
	}
	return answer, info, nil
}

// heartbeat waits for a feed. A broker without one learns of no commit, so it must drop out of service.
func (r *Remote) heartbeat(ctx context.Context, beat ops.BrokerHeartbeatRequest) (ops.Request, error) {
	if r.await(ctx, func() bool { return r.fed }) != nil {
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

// hostOf leaves out any credentials in the URL.
func hostOf(endpoint string) string {
	u, _ := url.Parse(endpoint) // the configuration was validated
	return u.Host
}

// logsChangedBy are those whose readers must see a write before the feed tells of it.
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

// awaitAccess lets who has changed users or ACLs through this broker find them enforced by it. It waits as long as the
// leader does for a node.
func (r *Remote) awaitAccess(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = r.await(ctx, func() bool { return r.accessIndex >= index }) // the change is made all the same
}

// maxLeaderReads bounds the reads with policy.Policy.SharesReadIndex that are at the leader at a time. The others share one
// call for the leader's index, and read a follower's state that has it: that is as linearizable.
const maxLeaderReads = 2

func (r *Remote) read(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	if read.Level == raftnode.Linearizable && v.sharesReadIndex {
		if r.barriers.direct.Add(1) <= maxLeaderReads {
			defer r.barriers.direct.Add(-1)
			return r.call(ctx, v, req, read)
		}
		r.barriers.direct.Add(-1)
		index, err := r.leaderIndex(ctx)
		if err != nil {
			return nil, Info{}, err
		}
		read = raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: index}
	}
	if read.Level == raftnode.Linearizable || v.admin {
		return r.call(ctx, v, req, read)
	}
	read.MinIndex = max(read.MinIndex, r.floor.Load())
	answer, info, err := r.call(ctx, v, req, read)
	r.raiseFloor(info.AppliedIndex) // the next read may be of another node
	return answer, info, err
}

// barriers are the calls for the leader's index, of which one is under way at a time.
type barriers struct {
	direct atomic.Int32 // reads at the leader

	mu     sync.Mutex
	next   *barrier // not sent yet: only such a one sees all that came before its callers
	asking bool
}

type barrier struct {
	done  chan struct{}
	index uint64
	err   error
}

// leaderIndex is that of a state which has every write that was answered before the call.
func (r *Remote) leaderIndex(ctx context.Context) (uint64, error) {
	bs := &r.barriers
	bs.mu.Lock()
	if bs.next == nil {
		bs.next = &barrier{done: make(chan struct{})}
	}
	b := bs.next
	if !bs.asking {
		bs.asking = true
		go r.askBarriers()
	}
	bs.mu.Unlock()
	if err := wake.Wait(ctx, b.done); err != nil {
		return 0, err
	}
	return b.index, b.err
}

// askBarriers ends when nobody waits, or soon after Close.
func (r *Remote) askBarriers() {
	for bs := &r.barriers; ; {
		bs.mu.Lock()
		b := bs.next
		bs.next = nil
		bs.asking = b != nil
		bs.mu.Unlock()
		if b == nil {
			return
		}
		_, info, err := r.call(r.ctx, verbs["get-log-info"], &ops.GetLogInfoRequest{}, raftnode.ReadOptions{})
		b.index = info.AppliedIndex
		b.err = err
		close(b.done)
	}
}
