package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
)

// mirrorWindow is how long each state stays restorable in the copy.
const mirrorWindow = 4 * time.Second

// mirrorFaults are those of either store. Some outlast the retries of one object, and spare the listings.
var mirrorFaults = []simbucket.Fault{
	{Errors: 0.6}, {Errors: 1}, {ReadsDenied: true}, {LostResponses: 0.2}, {Delay: time.Second},
	{KeyDisabled: true}, {DownloadErrors: 0.6}, {CutAfterBytes: 2 << 10},
}

// mirror runs one process of cpnode archive mirror after the other. While the cluster's faults come, it has faults of its own.
type mirror struct {
	*cluster
	target   *simbucket.Bucket
	from, to *simbucket.Path
	random   *rand.Rand
	calmAt   time.Time
	stop     func()
	claimed  chan struct{} // closed when a mirror has stopped because a cluster runs on its copy
	// rebuilds is MirrorConfig.Rebuild. corruptShare of the copy's objects are corrupt when the mirror reads them for that.
	rebuilds     bool
	corruptShare float64
}

func (c *cluster) startMirror(ctx context.Context) *mirror {
	m := &mirror{
		cluster: c, target: c.copied, from: c.bucket.NewPath(),
		random: rand.New(rand.NewPCG(c.scenario.Seed, 5)), calmAt: time.Now().Add(mixedLength), claimed: make(chan struct{}),
	}
	m.to = m.target.NewPath()
	settings := rand.New(rand.NewPCG(c.scenario.Seed, 55))
	m.rebuilds = settings.IntN(4) > 0
	m.corruptShare = oneOf(settings, 0, 0.02, 0.2)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { m.supervise(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	return m
}

// supervise leaves a mirror down for up to several windows of its source.
func (m *mirror) supervise(ctx context.Context) {
	for sleep.For(ctx, m.upTo(oneOf(m.random, time.Second, time.Second, 8*time.Second))) == nil {
		err := m.live(ctx)
		switch {
		case errors.Is(err, archive.ErrMirrorStopped) && m.lostCluster() != "":
			close(m.claimed)
			return
		case err != nil:
			m.fail("the mirror has stopped by itself: %v", err)
			return
		}
	}
}

func (m *mirror) upTo(d time.Duration) time.Duration { return time.Duration(m.random.Int64N(int64(d))) }

// live runs one process. It returns nil if that was killed.
func (m *mirror) live(ctx context.Context) error {
	ctx, kill := context.WithCancel(ctx)
	var faults sync.WaitGroup
	defer faults.Wait()
	defer kill()
	faults.Go(func() { m.disturb(ctx, kill) })
	if err := os.MkdirAll(m.scratchDir(), 0o700); err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	defer m.countMetrics(registry)
	c := m.config(ctx)
	c.Registerer = registry
	if m.scenario.Mix.Has(mix.Damage) {
		c.Source = spoil.FlipFirstDownloads(c.Source, m.scenario.Seed)
	}
	c.Target = spoil.CheckedCopy{
		Store: c.Target, Source: m.bucket.Objects(), CorruptShare: m.corruptShare, Seed: m.scenario.Seed, Fail: m.fail,
	}
	_, err := archive.Mirror(ctx, c)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (m *mirror) scratchDir() string { return filepath.Join(m.dir, "mirror") }

// config is that of a process which ends with ctx.
func (m *mirror) config(ctx context.Context) archive.MirrorConfig {
	return archive.MirrorConfig{
		Source: m.from.NewClient(ctx.Done()), Target: m.to.NewClient(ctx.Done()), SourceLocation: m.bucket.Name(),
		TableFiles: tables.EachSizedFile, CheckTableFile: tables.CheckFile,
		Window: mirrorWindow, Interval: quickly, ScratchDir: m.scratchDir(), Logger: m.logger("mirror"), Rebuild: m.rebuilds,
	}
}

// disturb kills a process, or disturbs one of its stores.
func (m *mirror) disturb(ctx context.Context, kill func()) {
	for sleep.For(ctx, m.upTo(4*time.Second)) == nil && time.Now().Before(m.calmAt) {
		if m.random.IntN(4) == 0 {
			m.say("the mirror is killed")
			m.reach(mirrorKilled)
			kill()
			return
		}
		fault := oneOf(m.random, mirrorFaults...)
		m.say("a store of the mirror has the fault %+v", fault)
		end := oneOf(m.random, m.from, m.to).Inject(fault)
		sleep.For(ctx, m.upTo(3*time.Second))
		end()
	}
}

// awaitSweep waits until the copy has none of the objects that the source has deleted.
func (m *mirror) awaitSweep(ctx context.Context, deleted []string) {
	if m.lostCluster() != "" { // the cluster runs on the copy
		return
	}
	within(ctx, settleWithin, "the mirror's copy keeps deleted records", func() {
		for _, key := range deleted {
			_, err := m.target.Objects().Stat(ctx, key)
			must.Hold(err != nil, "it has %s", key)
		}
	})
	m.reach(copySwept)
}
