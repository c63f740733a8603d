package brokers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// fault does something to a node, and writes down when all nodes were ready again. Others may be
// done meanwhile.
func (r *running) fault(ctx context.Context, kind string, n *localcluster.Node, do func()) {
	f := nemesis.Fault{Kind: kind, Nodes: []string{n.ID}}
	must.Do(f.Take(ctx, r.Cluster, r.recorder.Now, do))
	must.Do(nemesis.Append(r.Path(checker.FaultsFile), f))
}

// killFor kills a node, and starts it again after a while.
func (r *running) killFor(ctx context.Context, kind string, n *localcluster.Node, down time.Duration) {
	r.fault(ctx, kind, n, func() {
		n.Kill()
		must.Sleep(ctx, down)
		must.Do(n.Start())
	})
}

// slowWhile has a node slow at something while something else is done.
func (r *running) slowWhile(ctx context.Context, kind string, n *localcluster.Node, by cluster.Delays, do func()) {
	r.fault(ctx, kind, n, func() {
		must.Do(cluster.Delay(n, by))
		do()
		must.Do(cluster.Delay(n, cluster.Delays{}))
	})
}

// any is any node.
func (r *running) any() *localcluster.Node {
	return r.Nodes[r.Random.IntN(len(r.Nodes))]
}

// between is a time from one to the other.
func (r *running) between(from, to time.Duration) time.Duration {
	return from + time.Duration(r.Random.Int64N(int64(to-from)))
}

// patience is how long clients may take for what they have under way: less than after which they give up.
const patience = 2 * time.Minute

// patiently is for what waits for clients.
func patiently(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("clients are not done after %s", patience))
	defer cancel()
	if err := do(ctx); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	return nil
}
