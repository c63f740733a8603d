package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// heldCheckInterval is how often the objects of the backups are checked.
const heldCheckInterval = 100 * time.Millisecond

// backups takes backups under load, with the steps of cpnode backup, and checks that no object of a backup is deleted during the backup's
// hold. A backup is represented by the keys of the objects that its state refers to.
type backups struct {
	*cluster
	random *rand.Rand
	stop   func()

	mu   sync.Mutex
	held []heldBackup
}

type heldBackup struct {
	keys  []string
	until time.Time
	// laterKey is an object that was committed after the hold was narrowed, or empty.
	laterKey string
}

func (c *cluster) startBackups(ctx context.Context) *backups {
	b := &backups{cluster: c, random: rand.New(rand.NewPCG(c.scenario.Seed, 61))}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for sleep.For(ctx, ms(500+b.random.Int64N(5000))) == nil {
			_ = must.Try(func() { b.take(ctx) }) // a fault may interrupt a backup
		}
	})
	running.Go(func() {
		for sleep.For(ctx, heldCheckInterval) == nil {
			b.check()
		}
	})
	b.stop = func() {
		cancel()
		running.Wait()
	}
	return b
}

// take takes one backup. The pauses between the steps let objects be committed, and let the leader change.
func (b *backups) take(ctx context.Context) {
	longest := b.hold(ctx, &api.HoldObjectsRequest{}).DefaultKeepMs
	hold := b.hold(ctx, &api.HoldObjectsRequest{KeepMs: min(longest, 6000+b.random.Int64N(10_000))})
	must.Sleep(ctx, ms(oneOf[int64](b.random, 0, 300)))
	keys := b.neededKeys(ctx, 0)
	must.Sleep(ctx, ms(oneOf[int64](b.random, 0, 0, 300)))
	narrowed := b.hold(ctx, &api.HoldObjectsRequest{HeldFrom: hold.HeldFrom, HeldUntil: hold.HeldUntil})
	backup := heldBackup{keys: keys, until: time.UnixMilli(narrowed.HeldUntil)}
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.held = append(b.held, backup)
	}()
	var lastFile uint64
	b.atLeader(ctx, func(ctx context.Context, leader *process) { lastFile = leaderHead(ctx, leader).LastFileID })
	must.Sleep(ctx, time.Second)
	if later := b.neededKeys(ctx, lastFile); len(later) > 0 {
		backup.laterKey = later[0]
	}
}

func leaderHead(ctx context.Context, leader *process) (head store.Meta) {
	must.Do(leader.view(ctx, func(tx *store.ReadTx) error {
		head = tx.Meta()
		return nil
	}))
	return head
}

func (b *backups) hold(ctx context.Context, request *api.HoldObjectsRequest) (response *api.HoldObjectsResponse) {
	b.atLeader(ctx, func(ctx context.Context, leader *process) {
		response = must.Get(leader.plane.HoldObjects(ctx, request))
	})
	return response
}

// neededKeys returns the objects that the newest state refers to, from the files after the given file ID.
func (b *backups) neededKeys(ctx context.Context, after uint64) (keys []string) {
	b.atLeader(ctx, func(ctx context.Context, leader *process) {
		_, err := leader.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) error {
			return tx.Files(after, func(f *store.File) bool {
				if f.State == store.FileUploaded {
					keys = append(keys, f.ObjectKey)
				}
				return true
			})
		})
		must.Do(err)
	})
	return keys
}

// check fails the run if an object of a backup was deleted before the end of the backup's hold.
func (b *backups) check() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = slices.DeleteFunc(b.held, func(backup heldBackup) bool {
		if !time.Now().Before(backup.until) {
			return true
		}
		if backup.laterKey != "" && b.bucket.WasDeleted(backup.laterKey) {
			b.reach(deletedDuringHold)
		}
		at := slices.IndexFunc(backup.keys, b.bucket.WasDeleted)
		if at >= 0 {
			b.fail("an object of a held backup was deleted %s before the end of the hold: %s", time.Until(backup.until), backup.keys[at])
		}
		return at >= 0
	})
}

// finish stops taking backups, and ends all holds.
func (b *backups) finish(ctx context.Context) {
	b.stop()
	b.check()
	within(ctx, settleWithin, "the holds are not released", func() {
		b.atLeader(ctx, func(ctx context.Context, leader *process) {
			must.Get(leader.plane.ReleaseObjects(ctx, &api.ReleaseObjectsRequest{All: true}))
		})
	})
}
