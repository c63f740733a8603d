package sim

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The situations of widenings.
const (
	killedInWidening   = "a broker is killed between two passes of a widening"
	restoredInWidening = "a cluster is restored to the middle of a widening"
)

// wideningWithin is how long a fault or a disaster waits for a widening.
const wideningWithin = 4 * time.Second

// wideningTable returns a table whose current version is in the middle of a widening, or nil.
func (c *cluster) wideningTable(ctx context.Context) (found *store.Table) {
	_ = must.Try(func() { // without a leader, no table is found
		var all []store.Table
		c.atLeader(ctx, func(ctx context.Context, p *process) {
			must.Do(p.view(ctx, func(tx *store.ReadTx) error {
				return tx.Tables(store.TableID{}, func(_ store.TableID, t *store.Table) (bool, error) {
					all = append(all, *t)
					return true, nil
				})
			}))
		})
		objects := c.nodes[0].bucket.Load().Bucket().Objects()
		for _, t := range all {
			if t.Version > 0 && mix.IsWidening(must.Get(mix.FolderOf(objects, t.Folder).Load(ctx, t.Metadata))) {
				found = &t
			}
		}
	})
	return found
}

// awaitWidening is wideningTable, but waits for a widening to begin.
func (c *cluster) awaitWidening(ctx context.Context) *store.Table {
	const interval = 50 * time.Millisecond
	for range wideningWithin / interval {
		if t := c.wideningTable(ctx); t != nil || sleep.For(ctx, interval) != nil {
			return t
		}
	}
	return nil
}

// killInWidening kills the broker that is widening a table's columns.
func (n *nemesis) killInWidening(ctx context.Context, f Fault) bool {
	t := n.awaitWidening(ctx)
	if t == nil {
		return false
	}
	machines := n.inUse()
	at := slices.IndexFunc(machines, func(m *machine) bool { return m.name == t.Writer })
	if at < 0 || !n.crash(machines[at], f, false) {
		return false
	}
	n.reach(killedInWidening)
	return true
}
