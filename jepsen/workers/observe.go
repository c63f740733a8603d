package main

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// metrics are those of one node, by series.
type metrics map[string]float64

// scrape is nil while the node does not answer.
func scrape(ctx context.Context, n *localcluster.Node) metrics {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	m, err := n.Metrics(ctx)
	if err != nil {
		return nil
	}
	return m
}

// sample is what was seen at one time: metrics of the leader, and what is there.
type sample struct {
	at              time.Duration
	leader          string
	metrics         metrics
	marked, objects int
	stateBytes      int64
}

// observer watches a run from beside it.
type observer struct {
	h      *harness
	client *api.Client // for stale reads, which do not wait for a leader
	began  time.Time
	stop   context.CancelFunc
	done   sync.WaitGroup

	mu       sync.Mutex
	samples  []sample
	marks    map[string]int64 // when files were marked, Unix ms
	before   map[string]bool  // objects of the listing before
	judged   int              // objects whose deletion was seen, and their mark before
	tooEarly []string
	failed   error
}

// observeEvery is the pause between two looks, which costs the nodes little.
const observeEvery = 100 * time.Millisecond

func (h *harness) observe(ctx context.Context) *observer {
	config := api.DefaultClientConfig(h.cluster.URLs()...)
	config.AttemptTimeout, config.RetryFor = time.Second, time.Second // the first node that is asked may be down
	client := must.Get(api.NewClient(config))
	o := &observer{h: h, client: client, began: time.Now(), marks: map[string]int64{}}
	ctx, o.stop = context.WithCancel(ctx)
	o.done.Go(func() {
		for ; ctx.Err() == nil; sleep.For(ctx, observeEvery) {
			o.look(ctx)
		}
	})
	return o
}

// close ends it after the look under way.
func (o *observer) close() {
	o.stop()
	o.done.Wait()
	o.client.Close()
}

// look takes one sample. The store is listed before the marks are read: an object that
// is not listed went before, so its mark must be older than the grace by then.
func (o *observer) look(ctx context.Context) {
	there, err := o.h.load.objects.keys(ctx)
	listedAt := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil {
			o.failed = err
		}
		return
	}
	o.judge(there, listedAt)
	marked := o.readMarks(ctx)
	s := sample{at: listedAt.Sub(o.began), objects: len(there), marked: marked, stateBytes: o.h.stateBytes()}
	for _, n := range o.h.cluster.Nodes {
		if m := scrape(ctx, n); m["cpnode_raft_leader"] == 1 {
			s.leader, s.metrics = n.ID, m
		}
	}
	o.samples = append(o.samples, s)
}

func (o *observer) judge(there map[string]bool, listedAt time.Time) {
	for key := range o.before {
		mark, known := o.marks[key]
		if there[key] || !known {
			continue
		}
		o.judged++
		if listedAt.UnixMilli()-mark < o.h.grace.Milliseconds() {
			o.tooEarly = append(o.tooEarly, key)
		}
	}
	o.before = there
}

// readMarks is how many files wait to be cleaned, as some node has it; 0 when none
// answers.
func (o *observer) readMarks(ctx context.Context) (marked int) {
	for after := ""; ; {
		page, err := o.client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: 10_000, State: "deleting"}, api.Stale())
		if err != nil {
			return marked // it is asked again
		}
		for _, f := range page.Files {
			o.marks[f.ObjectKey] = f.MarkedForDeletionAt
		}
		marked += len(page.Files)
		if after = page.Next; after == "" {
			return marked
		}
	}
}

// goneIsListed says whether a log is left of the deleted topic, as a node has it that is
// up: at once, also while nobody leads.
func (o *observer) goneIsListed(ctx context.Context) (listed bool) {
	must.Retry(ctx, "a node that answers", func() { listed = goneIsListed(ctx, o.client, api.Stale()) })
	return listed
}

// largest is the largest state file that was seen.
func (o *observer) largest() (bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.samples {
		bytes = max(bytes, s.stateBytes)
	}
	return bytes
}
