package workload

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// quietPatience is how long the workers may take to clean up after all clients, and
// quietLook how often it is looked at.
const quietPatience, quietLook = 2 * time.Minute, 200 * time.Millisecond

// listed is how many topics or files a list may hold; there are fewer.
const listed = 1000

// AwaitQuiet waits, when all clients have stopped, until the nodes' workers have nothing
// left to do: no deleted topic, no file whose object waits to be deleted, no record whose
// time is over.
func (w *Workload) AwaitQuiet(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, quietPatience, fmt.Errorf("the workers still had work after %s", quietPatience))
	defer cancel()
	for w.targets()[0].call(func(p api.ControlPlane) error { return w.quiet(ctx, p) }) != nil {
		if sleep.For(ctx, quietLook) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// quiet is nil when no work is left.
func (w *Workload) quiet(ctx context.Context, p api.ControlPlane) (err error) {
	defer must.Catch(&err)
	topics := must.Get(p.ListTopics(ctx, &ops.ListTopicsRequest{Limit: listed}))
	must.Hold(topics.Next == "" && !slices.ContainsFunc(topics.Topics, func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 }),
		"topics are left")
	files := must.Get(p.ListFiles(ctx, &ops.ListFilesRequest{Limit: listed, State: "deleting"}))
	must.Hold(len(files.Files) == 0 && files.Next == "", "files are left")
	for _, o := range w.owners {
		if !o.keeps || o.topic.IsZero() {
			continue
		}
		for _, l := range must.Get(p.GetLogInfo(ctx, o.logInfo())).Responses {
			must.Hold(l.LogStartOffset == l.HighWatermark, "records are left")
		}
	}
	return nil
}

// readOwned records what a node holds of the owners' topics.
func (w *Workload) readOwned(ctx context.Context, node target, index uint64) {
	for _, o := range w.owners {
		if o.topic.IsZero() {
			continue
		}
		q := &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32}
		info := ask(ctx, &o.client, node, final(index), api.ControlPlane.GetLogInfo, o.logInfo())
		must.Hold(info != nil, "node %s does not answer a read of topic %s", node.ID, o.topic)
		for _, l := range info.Responses {
			q.Requests = append(q.Requests, findFrom(ops.LogRef{TopicID: o.topic, Partition: l.Partition}, max(0, l.LogStartOffset)))
		}
		must.Hold(ask(ctx, &o.client, node, final(index), api.ControlPlane.FindBatches, q) != nil,
			"node %s does not answer a read of topic %s", node.ID, o.topic)
	}
}

// ListAll records, after AwaitQuiet, which topics and files each node knows: nothing that
// the workers had to take away.
func (w *Workload) ListAll(ctx context.Context, index uint64) error {
	c := w.client(writers+w.config.Readers, history.GroupObjects)
	for _, node := range w.targets() {
		if ask(ctx, &c, node, final(index), api.ControlPlane.ListTopics, &ops.ListTopicsRequest{Limit: listed}) == nil ||
			ask(ctx, &c, node, final(index), api.ControlPlane.ListFiles, &ops.ListFilesRequest{Limit: listed, State: "deleting"}) == nil {
			return fmt.Errorf("node %s does not list what it holds", node.ID)
		}
	}
	return nil
}
