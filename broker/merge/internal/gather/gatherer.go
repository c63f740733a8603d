// Package gather moves inline records from the state into objects, which the manual calls flushing them. Package merge
// exports its [Gatherer].
//
// gatherer.go decides when to gather and commits the objects, object.go lays out one object, and groups.go gives each
// class of lifetime its own.
package gather

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// ControlPlane is what the Gatherer needs of the control plane.
type ControlPlane interface {
	rewrite.ControlPlane
	ExpireGathered(context.Context, *ops.ExpireGatheredRequest, ...api.Option) (*ops.ExpireGatheredResponse, error)
	Settings() ops.Settings
}

var _ ControlPlane = (*api.Embedded)(nil)

const (
	// gatherInterval is the time between two cycles. An idle one reads only a few rows.
	gatherInterval = time.Second
	// busyInterval replaces it for busyFor after Config.Bytes was reached: records that are gathered quickly never reach the
	// state file.
	busyInterval, busyFor = 25 * time.Millisecond, 3 * time.Second
	// objectsPerRound objects are put concurrently, since one PUT has less throughput than the raft log.
	objectsPerRound = 4
	// putTimeout bounds a PUT to a store that hangs.
	putTimeout = time.Minute
	// expireRows bounds the gathered files that one cycle expires. It is many times what brokers commit in that time.
	expireRows = 10_000
)

// Gatherer moves inline records from the state into objects. One in a cluster is enough.
type Gatherer struct {
	worker  *worker.Worker
	swapper *rewrite.Swapper
	objects objectstore.Store
	prefix  func() string
	config  Config
	plane   ControlPlane
	state   rewrite.StateReader

	// The oldest inline file, and when a cycle first saw it. Its commit time may come from a clock that was ahead.
	oldest       uint64
	oldestSeenAt time.Time
	// lastExpiry is when nothing was last left to expire. Without it, each busy cycle would log an entry.
	lastExpiry time.Time
	// busyUntil is in Unix nanoseconds. Run reads it between cycles, beside RunOnce.
	busyUntil atomic.Int64

	logLimiter lograte.Lines

	written, bytes, replaced, refused, damaged prometheus.Counter
}

// Totals is what one cycle did.
type Totals struct {
	Objects   int64
	Bytes     int64
	Replaced  int64 // inline batches
	Refused   int64 // runs that had changed meanwhile
	Forgotten int64 // files that were gathered long ago
}

// New makes a Gatherer that does nothing until it runs. prefix is that of merge.New.
func New(
	config Config, plane ControlPlane, state rewrite.StateReader, objects objectstore.Store, prefix func() string, deps worker.Deps,
) *Gatherer {
	m := worker.Metrics{Prefix: "gatherer", Registerer: deps.Registerer}
	w := worker.New("gatherer", m, deps)
	swapper := rewrite.NewSwapper(w, plane, objects, prefix, "gathered")
	return &Gatherer{
		worker: w, objects: objects, prefix: prefix, swapper: swapper,
		config: config, plane: plane, state: state,
		written:  m.Counter("objects_total", "Objects written to flush inline records."),
		bytes:    m.Counter("bytes_total", "Size of the objects written."),
		replaced: m.Counter("batches_replaced_total", "Inline batches that were replaced."),
		refused:  m.Counter("batches_refused_total", "Runs of batches that changed concurrently and are retried in the next cycle."),
		damaged:  m.Counter("batches_damaged_total", "Inline batches from Kafka clients that failed validation and were stored unchanged."),
	}
}

// Run gathers what is due until ctx ends.
func (g *Gatherer) Run(ctx context.Context) {
	g.worker.Repeat(ctx, func() (time.Duration, error) {
		if g.swapper.ReadOnly() != nil {
			return gatherInterval, nil
		}
		_, err := g.cycle(ctx, false)
		if g.worker.Clock.Now().UnixNano() < g.busyUntil.Load() {
			return busyInterval, err
		}
		return gatherInterval, err
	})
}

// RunOnce gathers all inline records now, due or not. The totals are valid even with an error.
func (g *Gatherer) RunOnce(ctx context.Context) (Totals, error) {
	if err := g.swapper.ReadOnly(); err != nil {
		return Totals{}, err
	}
	return g.cycle(ctx, true)
}

func (g *Gatherer) cycle(ctx context.Context, all bool) (totals Totals, err error) {
	err = g.worker.Once(ctx, func(ctx context.Context) error {
		err := g.gather(ctx, all, &totals)
		if now := g.worker.Clock.Now(); all || now.Sub(g.lastExpiry).Abs() >= gatherInterval/2 {
			err = errors.Join(err, g.expire(ctx, &totals))
			if totals.Forgotten < expireRows {
				g.lastExpiry = now
			}
		}
		return err
	})
	if totals.Replaced > 0 {
		g.worker.Logger.Debug("flushed inline batches to object storage", "batches",
			totals.Replaced, "objects", totals.Objects, "bytes", totals.Bytes)
	}
	return totals, err
}

// gather writes objects until none of the files that existed at its start is due.
func (g *Gatherer) gather(ctx context.Context, all bool, t *Totals) error {
	for last := uint64(0); ; {
		var round []*gatheredObject
		err := g.state(ctx, func(tx *store.ReadTx) error {
			if last == 0 {
				last = tx.Meta().LastFileID
			}
			oldest, err := tx.OldestInline()
			if err != nil || oldest.ID == 0 || oldest.ID > last || (!all && !g.isDue(&oldest, tx.Meta().Totals.InlineBytes)) {
				return err
			}
			round, err = g.readRound(tx)
			return err
		})
		if err != nil || len(round) == 0 {
			return err
		}
		if moved, err := g.putAndSwap(ctx, round, t); err != nil || !moved {
			return err
		}
	}
}

// readRound fills the objects of a round, each of which continues the one before.
func (g *Gatherer) readRound(tx *store.ReadTx) (round []*gatheredObject, err error) {
	progress := roundProgress{logs: map[store.LogKey]uint64{}}
	for len(round) < objectsPerRound {
		// Twice the threshold, so that the object also takes what has arrived since that was reached.
		like := gatheredObject{
			prefix: g.prefix(), maxBytes: 2 * max(g.config.Bytes, rewrite.RowBytes), maxBatches: g.plane.Settings().Limits.Batches,
		}
		next, err := like.fill(tx, &progress)
		if err != nil || len(next) == 0 {
			return round, err
		}
		round = append(round, next...)
		full := slices.ContainsFunc(next, func(o *gatheredObject) bool { return len(o.batches) == o.maxBatches })
		if full || tx.Meta().Totals.InlineBytes-progress.bytes < g.config.Bytes {
			break
		}
	}
	return round, nil
}

func (g *Gatherer) isDue(oldest *store.File, held int64) bool {
	now := g.worker.Clock.Now()
	if oldest.ID != g.oldest {
		g.oldest = oldest.ID
		g.oldestSeenAt = now
	}
	age := max(now.Sub(time.UnixMilli(oldest.CommittedAt)), now.Sub(g.oldestSeenAt))
	enough := g.config.Bytes
	if room := g.plane.Settings().InlineBytes; room > 0 { // without any there are still markers, which need none
		enough = min(enough, room/2)
	}
	if held >= enough {
		g.busyUntil.Store(now.Add(busyFor).UnixNano())
	}
	return age >= g.config.MaxAge || held >= enough
}

// putAndSwap puts the objects of a round concurrently, and commits them in order. It reports whether any batch was accepted.
func (g *Gatherer) putAndSwap(ctx context.Context, round []*gatheredObject, t *Totals) (moved bool, err error) {
	keys := make([]string, len(round))
	puts := make([]chan error, len(round))
	for i, next := range round {
		keys[i] = g.swapper.NextKey()
		puts[i] = make(chan error, 1)
		go func() { puts[i] <- g.put(ctx, keys[i], next.body) }()
	}
	for i, next := range round {
		before := t.Objects
		if failed := <-puts[i]; err == nil && failed != nil {
			err = fmt.Errorf("writing inline records: %w", failed)
		}
		if err == nil {
			var some bool
			some, err = g.swap(ctx, keys[i], next, t)
			moved = moved || some
		}
		if len(next.body) > 0 && t.Objects == before {
			g.swapper.Discard(ctx, keys[i])
		}
	}
	return moved, err
}

// swap commits one object, and reports whether any batch was accepted.
func (g *Gatherer) swap(ctx context.Context, key string, next *gatheredObject, t *Totals) (moved bool, err error) {
	if next.damage != nil {
		g.damaged.Add(float64(next.damaged))
		g.logLimiter.Say("damage", func() {
			g.worker.Logger.Warn("corrupt inline batches are stored unchanged and unmerged", "batches", next.damaged, "first", next.damage)
		})
	}
	response, err := g.swapper.Commit(ctx, next.request(key))
	return err == nil && g.recordSwap(next, response, t), err
}

func (g *Gatherer) put(ctx context.Context, key string, body []byte) error {
	if len(body) == 0 { // batches in objects filled the request
		return nil
	}
	ctx, cancel := storestall.WithIdleTimeout(ctx, putTimeout)
	defer cancel()
	return g.objects.Put(ctx, key, bytes.NewReader(body), int64(len(body)))
}

func (g *Gatherer) recordSwap(next *gatheredObject, response *ops.MergeBatchesResponse, t *Totals) (moved bool) {
	var replaced, refused int64
	for i, b := range next.batches {
		if response.Batches[i].Error != ops.None {
			refused++
		} else if b.ByteOffset != rewrite.None {
			replaced += b.Replaced
		}
	}
	t.Replaced += replaced
	t.Refused += refused
	g.replaced.Add(float64(replaced))
	g.refused.Add(float64(refused))
	if replaced > 0 {
		t.Objects++
		t.Bytes += int64(len(next.body))
		g.written.Inc()
		g.bytes.Add(float64(len(next.body)))
	}
	return refused < int64(len(next.batches))
}

// expire removes the gathered files whose commits can no longer be retried. It reads the state first, because even a write
// that changes nothing costs a quorum round.
func (g *Gatherer) expire(ctx context.Context, t *Totals) error {
	found := false
	kept := time.Duration(g.plane.Settings().ForgottenKeyRetentionMs) * time.Millisecond
	err := g.state(ctx, func(tx *store.ReadTx) error {
		return tx.GatheredFiles(g.worker.Clock.Now().Add(-kept).UnixMilli(), func(*store.File) bool {
			found = true
			return false
		})
	})
	if err != nil || !found || !g.worker.KnowsAge(kept) {
		return err
	}
	response, err := g.plane.ExpireGathered(ctx, &ops.ExpireGatheredRequest{MaxRows: expireRows})
	if err != nil {
		return fmt.Errorf("expiring flushed inline files: %w", err)
	}
	t.Forgotten = response.Removed
	return nil
}
