package storehealth

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// path loses the uploads above a limit, and delays the others by their size.
type path struct {
	objectstore.Store
	limit       atomic.Int64
	rate        int64 // bytes a second; 0 for no delay
	largeProbes atomic.Int32
}

func newPath(limit, rate int64) *path {
	p := &path{Store: objectstore.NewMemory(nil), rate: rate}
	p.limit.Store(limit)
	return p
}

func (p *path) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if size == storeprobe.LargeBytes {
		p.largeProbes.Add(1)
	}
	var delay time.Duration
	if size > p.limit.Load() {
		delay = time.Hour
	} else if p.rate > 0 {
		delay = time.Duration(size) * time.Second / time.Duration(p.rate)
	}
	if err := sleep.For(ctx, delay); err != nil {
		return err
	}
	return p.Store.Put(ctx, key, body, size)
}

func pulseOn(t *testing.T, through *path) (_ *Pulse, upload func(size int64)) {
	p := newPulse(through, func() bool { return true })
	go p.run(t.Context())
	objects := objectstore.Intercept(through, p.observe)
	return p, func(size int64) {
		_ = objects.Put(t.Context(), "key", bytes.NewReader(make([]byte, size)), size) // the pulse has the outcome
	}
}

// probeLargeFor asks as the watcher does.
func probeLargeFor(p *Pulse, period time.Duration) Vitals {
	for range period / time.Second {
		p.ProbeLarge(p.Vitals().Starved)
		time.Sleep(time.Second)
	}
	return p.Vitals()
}

func TestAPathThatDropsOnlyLargePacketsIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jumboFrame = 9000
		p, _ := pulseOn(t, newPath(jumboFrame, 0))
		p.Probe()
		time.Sleep(lostAfter + time.Second)
		require.Contains(t, p.Vitals().Lost, "PUT")
	})
}

func TestAPathWithASizeLimitIsLostOnceAnotherProcessDoesBetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		through := newPath(1<<20, 0)
		p, upload := pulseOn(t, through)
		go upload(1<<20 + 1)
		for range 10 {
			time.Sleep(time.Second)
			upload(100_000)
		}
		require.True(t, p.Vitals().Starved)
		require.Empty(t, p.Vitals().Lost, "all may share the fault")
		require.Zero(t, through.largeProbes.Load())

		require.Contains(t, probeLargeFor(p, starvedAfter+time.Second).Lost, "size limit")
		for range 5 * time.Minute / time.Second {
			require.NotEmpty(t, probeLargeFor(p, time.Second).Lost, "it stays out without any upload of its own")
		}
		through.limit.Store(maxWatchedBytes)
		vitals := probeLargeFor(p, verdictFor)
		require.Empty(t, vitals.Lost)
		require.False(t, vitals.Starved)
	})
}

func TestAStarvedProcessThatIsNotComparedForgetsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, upload := pulseOn(t, newPath(probeBytes, 0))
		go upload(100_000)
		time.Sleep(starvedAfter)
		require.NotEmpty(t, probeLargeFor(p, starvedAfter+time.Second).Lost)
		time.Sleep(starvedFor + time.Second)
		require.Empty(t, p.Vitals().Lost)
		require.False(t, p.Vitals().Starved)
	})
}

func TestOnlyAWideAndIdleLinkVouchesForLargeUploads(t *testing.T) {
	for name, test := range map[string]struct {
		rate    int64
		pending bool
		probes  int32
		vouches bool
	}{
		"wide":   {rate: 50 << 20, probes: 1, vouches: true},
		"narrow": {rate: 1 << 20, probes: 1},
		"busy":   {rate: 1 << 20, pending: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			through := newPath(maxWatchedBytes, test.rate)
			p, upload := pulseOn(t, through)
			if test.pending {
				go upload(8 << 20)
			}
			time.Sleep(slowAfter)
			p.ProbeLarge(false)
			time.Sleep(slowAfter + time.Second/2)
			require.Equal(t, test.vouches, p.Vitals().UploadedLarge, name)
			require.Equal(t, test.probes, through.largeProbes.Load(), name)
			require.Empty(t, p.Vitals().Lost, name)
			time.Sleep(starvedAfter)
			require.False(t, p.Vitals().UploadedLarge, name)
			_, err := through.Stat(t.Context(), p.key+"-large")
			require.ErrorIs(t, err, objectstore.ErrNotFound, name)
		})
	}
}

func TestLargeDownloadsCountOnlyIfTheyStall(t *testing.T) {
	for name, stalls := range map[string]bool{"a proxy holds them": true, "the link is busy": false} {
		synctest.Test(t, func(t *testing.T) {
			slowDown := func(ctx context.Context, kind objectstore.Request, do func() error) error {
				if kind != objectstore.RequestGet || storestall.Size(ctx) <= probeBytes {
					return do()
				}
				if stalls {
					time.Sleep(starvedAfter)
					storestall.Note(ctx)
				}
				return sleep.For(ctx, time.Hour)
			}
			through := objectstore.Intercept(objectstore.NewMemory(nil), slowDown)
			p := newPulse(through, func() bool { return true })
			go p.run(t.Context())
			go func() {
				_ = objectstore.ReadRange(t.Context(), objectstore.Intercept(through, p.observe), "key", 0, make([]byte, 100_000))
			}()
			time.Sleep(starvedAfter)
			require.True(t, p.Vitals().Starved, name)
			require.Equal(t, stalls, probeLargeFor(p, storeprobe.RequestTimeout+time.Second).Lost != "", name)
			time.Sleep(time.Minute)
		})
	}
}

func TestUploadsThatRarelyEndStillShowAsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		through := newPath(1<<20, 0)
		p, _ := pulseOn(t, through)
		for range 10 {
			const size = 2 << 20
			ctx, cancel := context.WithTimeout(t.Context(), starvedFor-time.Second)
			require.Error(t, objectstore.Intercept(through, p.observe).Put(ctx, "key", bytes.NewReader(make([]byte, size)), size))
			cancel()
			require.Contains(t, p.Vitals().Slow, "2048 KiB")
		}
	})
}
