package workload

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/starvation"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	firstCaller  = 3000 // its client id
	firstSession = 200  // id of a caller's broker; those of ensembles are below
	beatEvery    = time.Second
	statusEvery  = 2 * time.Second
)

// calledTopic has a partition for each caller that writes.
var calledTopic = store.TopicID{0x0c, 6: 0x40, 8: 0x80, 15: 1}

// caller is a program that uses the Go client as it comes: the client knows all nodes, and each call
// has one deadline, whichever nodes are asked meanwhile. A caller makes one kind of call again and
// again, so the history says how long it went without an answer.
type caller struct {
	client
	nodes target // all of them
	log   ops.LogRef
	files int
}

// calls are what each caller does.
var calls = []func(*caller, context.Context){
	(*caller).write, (*caller).write, (*caller).readFresh, (*caller).readStale,
	(*caller).beat, (*caller).beat, (*caller).status, (*caller).watch, (*caller).feel,
}

func (w *Workload) newCaller(i int) (*caller, error) {
	nodes, err := api.NewClient(api.DefaultClientConfig(w.urls()...))
	return &caller{client: w.client(firstCaller+i, history.GroupCallers),
		nodes: target{client: nodes}, log: ops.LogRef{TopicID: calledTopic, Partition: int32(i)}}, err
}

func (w *Workload) urls() (all []string) {
	for _, n := range w.config.Nodes {
		all = append(all, n.URL)
	}
	return all
}

// call makes one call. Its answer is nil where there was none before the deadline.
func call[Q, A any](ctx context.Context, c *caller, r *history.Record, m method[Q, A], request *Q) *A {
	ctx, end := c.begin(ctx, history.CallFor)
	defer end()
	return ask(ctx, &c.client, c.nodes, r, m, request)
}

// padding makes entries so large that a narrow link cannot carry them all.
var padding = strings.Repeat("x", 600)

func (c *caller) write(ctx context.Context) {
	for c.rests(ctx) {
		c.files++
		batch := ops.PlainBatch(c.log.TopicID, c.log.Partition, 1).At(0, 1).Stamped(time.Now().UnixMilli())
		call(ctx, c, &history.Record{}, api.ControlPlane.CommitFile, &ops.CommitFileRequest{
			ObjectKey: fmt.Sprintf("called/%d/%06d/%s", c.id, c.files, padding), Format: 1,
			UploaderBrokerID: int32(c.id), FileSize: 1, Batches: []ops.CommitBatch{batch},
		})
	}
}

func (c *caller) readFresh(ctx context.Context) { c.read(ctx, false) }

func (c *caller) readStale(ctx context.Context) { c.read(ctx, true) }

func (c *caller) read(ctx context.Context, stale bool) {
	for c.rests(ctx) {
		call(ctx, c, &history.Record{Stale: stale}, api.ControlPlane.GetLogInfo, &ops.GetLogInfoRequest{Requests: []ops.LogRef{c.log}})
	}
}

// beat is a broker that says that it lives.
func (c *caller) beat(ctx context.Context) {
	epoch, id := int64(-1), int32(firstSession+c.id-firstCaller)
	for epoch < 0 && c.rests(ctx) {
		answer := call(ctx, c, &history.Record{}, api.ControlPlane.RegisterBroker,
			&ops.RegisterBrokerRequest{BrokerID: id, IncarnationID: "once", Endpoints: []string{}})
		if answer != nil && answer.Error == ops.None {
			epoch = answer.BrokerEpoch
		}
	}
	for ok := epoch >= 0; ok; ok = c.wait(ctx, beatEvery) {
		call(ctx, c, &history.Record{}, api.ControlPlane.BrokerHeartbeat, &ops.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: epoch})
	}
}

// feel writes down when the machine is starved.
func (c *caller) feel(ctx context.Context) {
	path := filepath.Join(filepath.Dir(c.load.config.Command), "synced")
	sleep := func(d time.Duration) bool { return c.wait(ctx, d) }
	err := starvation.Watch(path, c.load.recorder.Now, sleep, func(begin, end int64) {
		c.load.recorder.Add(&history.Record{Group: c.group, Client: c.id, Op: history.HeldUp, Invoke: begin,
			Return: end, Outcome: history.OK, Request: history.Encode(struct{}{}), Response: history.Encode(struct{}{})})
	})
	if err != nil {
		c.fail("%s", err)
	}
}

// status is a person at the command line.
func (c *caller) status(ctx context.Context) {
	for c.wait(ctx, statusEvery) {
		c.runStatus(ctx)
	}
}

func (c *caller) runStatus(ctx context.Context) {
	ctx, end := c.begin(ctx, history.CallFor)
	defer end()
	r := &history.Record{Group: c.group, Client: c.id, Op: history.CommandLine,
		Outcome: history.OK, Request: history.Encode(struct{}{}), Invoke: c.load.recorder.Now()}
	said, err := exec.CommandContext(ctx, c.load.config.Command, "cluster", "status", "--endpoints", strings.Join(c.load.urls(), ",")).
		CombinedOutput()
	r.Return = c.load.recorder.Now()
	if err != nil {
		r.Outcome, r.Message = history.Refused, fmt.Sprintf("%s: %s", err, said)
	}
	c.load.recorder.Add(r)
}

// watch writes down which brokers are fenced under the epoch under which they were seen alive. Those
// of an ensemble die on purpose.
func (c *caller) watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.load.clients.Go(func() {
		select {
		case <-c.load.stop:
			cancel()
		case <-ctx.Done():
		}
	})
	lived := map[int32]int64{} // epochs
	for from := uint64(0); c.rests(ctx); {
		for event, err := range c.nodes.client.Watch(ctx, from) {
			if err != nil {
				break // no node was there for long
			}
			from = uint64(event.Index)
			for i := range event.Brokers {
				c.watched(&event.Brokers[i], lived)
			}
		}
	}
}

func (c *caller) watched(b *ops.WatchedBroker, lived map[int32]int64) {
	if b.NodeID == "" && b.BrokerID < firstSession {
		return
	}
	if !b.Fenced {
		lived[b.BrokerID] = b.BrokerEpoch
		return
	}
	if epoch, ok := lived[b.BrokerID]; ok && epoch == b.BrokerEpoch {
		now := c.load.recorder.Now()
		c.load.recorder.Add(&history.Record{
			Group: c.group, Client: c.id, Op: history.BrokerFenced, Invoke: now, Return: now,
			Outcome: history.OK, Request: history.Encode(struct{}{}), Response: history.Encode(b),
		})
	}
	delete(lived, b.BrokerID)
}
