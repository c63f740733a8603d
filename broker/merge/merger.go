package merge

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// ControlPlane is what the Merger needs of the control plane.
type ControlPlane interface {
	MergeBatches(context.Context, *ops.MergeBatchesRequest, ...api.Option) (*ops.MergeBatchesResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

var (
	_ ControlPlane = (*api.Embedded)(nil)
	_ ControlPlane = (*api.Client)(nil)
)

// StateReader calls fn with the state as this node has it: a stale read of its node.
type StateReader func(ctx context.Context, fn func(*store.ReadTx) error) error

// Merger merges the batches of all partitions, cycle by cycle. One in a cluster is enough;
// several do no harm but work for nothing.
type Merger struct {
	swapper
	config Config
	state  StateReader
	lost   map[string]bool // of cycles, of which one runs at a time

	written, bytes, replaced, merged, refused prometheus.Counter
}

// Totals is what one cycle did.
type Totals struct {
	Objects  int64
	Bytes    int64
	Replaced int64 // batches
	Merged   int64 // batches that replaced them
	Refused  int64 // runs that had changed meanwhile
	More     bool  // there was more to merge than a cycle takes
}

// New makes a Merger that does nothing until it runs. config must be valid. prefix is what the
// keys of objects begin with whose content is record batches, known once it runs: the new ones
// have it too, and batches in others are left alone.
func New(config Config, plane ControlPlane, state StateReader, objects objectstore.Store, prefix func() string, deps worker.Deps) *Merger {
	m := worker.Metrics{Prefix: "merger", Registerer: deps.Registerer}
	return &Merger{
		swapper: newSwapper(worker.New("merger", m, deps), plane, objects, prefix, "merged"), config: config, state: state, lost: map[string]bool{},
		written:  m.Counter("objects_total", "Objects written with the records of older ones."),
		bytes:    m.Counter("bytes_total", "Size of these objects."),
		replaced: m.Counter("batches_replaced_total", "Batches that were replaced."),
		merged:   m.Counter("batches_total", "Batches that replaced them."),
		refused:  m.Counter("batches_refused_total", "Merged batches that were refused, because those to be replaced had changed meanwhile."),
	}
}

// Run merges until ctx ends, at once and then every interval: sooner after a cycle that left
// more to do. It waits for a cycle under way, which ends with ctx.
func (m *Merger) Run(ctx context.Context) {
	m.worker.Repeat(ctx, func() (time.Duration, error) {
		t, err := m.RunOnce(ctx)
		if t.More && t.Replaced > 0 {
			return 0, err
		}
		return m.config.Interval, err
	})
}

// RunOnce carries out one cycle now, after one that is under way: every partition once. The
// totals are true also with an error.
func (m *Merger) RunOnce(ctx context.Context) (totals Totals, err error) {
	err = m.worker.Once(ctx, func(ctx context.Context) error {
		p := planner{prefix: m.prefix(), before: m.worker.Clock.Now().Add(-m.config.MinAge).UnixMilli(), maxBytes: m.config.MaxObjectBytes, lost: m.lost}
		p.next.Partition = -1
		for ended := false; !ended; {
			err := m.state(ctx, func(tx *store.ReadTx) (err error) {
				ended, err = p.find(tx)
				return err
			})
			if err != nil {
				return fmt.Errorf("looking for batches to merge: %w", err)
			}
			if err := m.paced(ctx, &p.plan, &totals); err != nil {
				return err
			}
		}
		return nil
	})
	if totals.Replaced > 0 {
		m.worker.Logger.Info("merged batches", "replaced", totals.Replaced, "by", totals.Merged, "objects", totals.Objects, "bytes", totals.Bytes)
	}
	return totals, err
}

// paced carries out a plan, and takes as long as its bytes may.
func (m *Merger) paced(ctx context.Context, p *plan, t *Totals) error {
	t.More = t.More || p.more
	if len(p.runs) == 0 {
		return nil
	}
	began := m.worker.Clock.Now()
	err := m.merge(ctx, p, t)
	if m.config.MaxBytesPerSecond == 0 || err != nil {
		return err
	}
	share := time.Duration(float64(p.bytes) / float64(m.config.MaxBytesPerSecond) * float64(time.Second))
	return sleep.By(ctx, m.worker.Clock, share-m.worker.Clock.Since(began))
}

// merge writes the object of a plan, and has it committed.
func (m *Merger) merge(ctx context.Context, p *plan, t *Totals) error {
	key := m.nextKey()
	if p.bytes > 0 {
		if err := m.write(ctx, key, p); err != nil {
			return err
		}
	}
	answer, err := m.commit(ctx, p.request(key))
	if err == nil && m.count(p, answer, t) || p.bytes == 0 {
		return err
	}
	m.discard(ctx, key)
	return err
}

// storeTimeout bounds how long an object may take.
const storeTimeout = 5 * time.Minute

func (m *Merger) write(ctx context.Context, key string, p *plan) error {
	bounded, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	body, lost, err := p.copy(bounded, m.objects)
	if err != nil {
		return err
	}
	if len(lost) > 0 {
		return m.leaveOut(lost)
	}
	if err := m.objects.Put(bounded, key, bytes.NewReader(body), p.bytes); err != nil {
		m.discard(ctx, key) // it may be there all the same
		return fmt.Errorf("writing merged records: %w", err)
	}
	return nil
}

const maxLost = 10_000

// leaveOut has the next cycle merge around objects that cannot be read. Who reads their
// records hears of it; that nothing is merged behind them would help nobody.
func (m *Merger) leaveOut(lost []string) error {
	if len(m.lost) > maxLost {
		clear(m.lost)
	}
	for _, key := range lost {
		m.lost[key] = true
	}
	return fmt.Errorf("%d objects cannot be merged, the first: %q is gone or holds no records", len(lost), lost[0])
}

// count says whether the object holds any batch now.
func (m *Merger) count(p *plan, answer *ops.MergeBatchesResponse, t *Totals) (used bool) {
	for i := range p.runs {
		if answer.Batches[i].Error != ops.None {
			t.Refused++
			m.refused.Inc()
			continue
		}
		if p.runs[i].stays() {
			continue
		}
		used = true
		t.Merged++
		t.Replaced += int64(len(p.runs[i].parts))
		m.merged.Inc()
		m.replaced.Add(float64(len(p.runs[i].parts)))
	}
	if used {
		t.Objects++
		t.Bytes += p.bytes
		m.written.Inc()
		m.bytes.Add(float64(p.bytes))
	}
	return used
}
