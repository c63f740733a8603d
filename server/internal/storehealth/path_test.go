package storehealth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// proxy injects faults until healed.
type proxy struct {
	objectstore.Store
	// fault precedes each request. size is 0 for a GET.
	fault func(ctx context.Context, kind objectstore.Request, size int64) error
	// change alters the body of a GET.
	change    func(body []byte) ([]byte, error)
	dropsFrom int64 // the size from which the proxy drops uploads; 0 for none

	healed          atomic.Bool
	puts, largePuts atomic.Int32
}

func (p *proxy) meet(ctx context.Context, kind objectstore.Request, size int64) error {
	if p.fault == nil || p.healed.Load() {
		return nil
	}
	return p.fault(ctx, kind, size)
}

func (p *proxy) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	p.puts.Add(1)
	if size == storeprobe.LargeBytes {
		p.largePuts.Add(1)
	}
	if err := p.meet(ctx, objectstore.RequestPut, size); err != nil {
		return err
	}
	if p.dropsFrom > 0 && size >= p.dropsFrom && !p.healed.Load() {
		return nil
	}
	return p.Store.Put(ctx, key, body, size)
}

func (p *proxy) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := p.meet(ctx, objectstore.RequestGet, 0); err != nil {
		return nil, err
	}
	body, err := p.Store.Get(ctx, key)
	if err != nil || p.change == nil || p.healed.Load() {
		return body, err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err == nil {
		content, err = p.change(content)
	}
	return io.NopCloser(bytes.NewReader(content)), err
}

func rejecting(only objectstore.Request, cause objectstore.Cause, ofTen int32) *proxy {
	var requests atomic.Int32
	return &proxy{fault: func(_ context.Context, kind objectstore.Request, _ int64) error {
		if kind != only || requests.Add(3)%10 >= ofTen {
			return nil
		}
		return &objectstore.Error{Cause: cause, Err: errors.New("503")}
	}}
}

func delaying(by time.Duration, fromBytes int64) *proxy {
	return &proxy{fault: func(ctx context.Context, _ objectstore.Request, size int64) error {
		if size < fromBytes {
			return nil
		}
		return sleep.For(ctx, by)
	}}
}

// absentPlane has no leader.
type absentPlane struct{ Plane }

func (absentPlane) LookUpObject(context.Context, *api.LookUpObjectRequest, ...api.Option) (*api.LookUpObjectResponse, error) {
	return nil, errors.New("no leader")
}

func alone(objects objectstore.Store) Config {
	return Config{
		Objects: objects, Metered: objects, Plane: absentPlane{}, Interval: DefaultInterval, Logger: slog.New(slog.DiscardHandler),
	}
}

func always() bool { return true }

// behind runs a path with a producer and a consumer, until stop is called.
func behind(t *testing.T, through *proxy) (p *Path, stop func()) {
	through.Store = objectstore.NewMemory(nil)
	p = newPath(alone(through), always, always)
	go p.run(t.Context())
	objects := objectstore.Intercept(through, p.observe)
	record := make([]byte, 20_000)
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		for i := 0; sleep.For(ctx, 250*time.Millisecond) == nil; i++ {
			go func() {
				bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				key := fmt.Sprint("records-", i)
				if objects.Put(bounded, key, bytes.NewReader(record), int64(len(record))) != nil {
					return
				}
				read, err := objectstore.GetRange(bounded, objects, key, 0, int64(len(record)))
				if !objectstore.Failed(bounded, err) && !bytes.Equal(read, record) && ctx.Err() == nil {
					p.NoteDamage()
				}
			}()
		}
	}()
	return p, stop
}

func flipInLargeBodies(body []byte) ([]byte, error) {
	if len(body) > 10_000 {
		body[len(body)-5] ^= 1
	}
	return body, nil
}

func TestWhatThePathFinds(t *testing.T) {
	const put, get = objectstore.RequestPut, objectstore.RequestGet
	for name, test := range map[string]struct {
		through         *proxy
		problem         string
		slow, throttled bool
	}{
		"PUTs fail":               {through: rejecting(put, objectstore.CauseUnavailable, 10), problem: "PUT failed"},
		"GETs are denied":         {through: rejecting(get, objectstore.CauseDenied, 10), problem: "GET failed: access is denied"},
		"most PUTs fail":          {through: rejecting(put, objectstore.CauseUnavailable, 7), problem: "PUT failed"},
		"few PUTs fail":           {through: rejecting(put, objectstore.CauseUnavailable, 1)},
		"most PUTs are throttled": {through: rejecting(put, objectstore.CauseThrottled, 8), problem: "throttles", throttled: true},
		"half are throttled":      {through: rejecting(put, objectstore.CauseThrottled, 5), throttled: true},
		"no response":             {through: delaying(time.Hour, 0), problem: "did not respond", slow: true},
		"slow":                    {through: delaying(3*time.Second, 0), slow: true},
		"uploads are dropped":     {through: &proxy{dropsFrom: 1}, problem: "cannot read back"},
		"a login page": {
			through: &proxy{change: func([]byte) ([]byte, error) { return []byte("Please sign in"), nil }}, problem: "cannot read back",
		},
		"large bodies change": {through: &proxy{change: flipInLargeBodies}, problem: "cannot read back"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, stop := behind(t, test.through)
			time.Sleep(outlier.LeaveWithin)
			for range 20 {
				r := p.Read()
				require.Equal(t, test.problem != "", r.Fails(), name)
				require.Contains(t, r.Problem, test.problem, name)
				time.Sleep(time.Second)
			}
			require.Equal(t, test.throttled, p.Read().Throttled != "", name)
			require.Equal(t, test.slow, p.Read().Slow != "", name)
			if test.problem == "" {
				require.False(t, p.Read().Doubts(), "%s: the others need not probe", name)
			}

			test.through.healed.Store(true)
			time.Sleep(time.Minute)
			stop()
			before := test.through.puts.Load()
			time.Sleep(time.Minute)
			require.Equal(t, Reading{}, p.Read(), name)
			require.LessOrEqual(t, test.through.puts.Load()-before, int32(1), "%s: a store that works is not probed", name)
			require.NoError(t, test.through.List(t.Context(), storeprobe.Prefix, "", func(o objectstore.Object) bool {
				t.Errorf("%s: %s is left", name, o.Key)
				return true
			}))
		})
	}
}

func TestALargeRoundExplainsStuckTransfersOnlyWhenAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jumboFrame = 9000
		through := delaying(time.Hour, jumboFrame)
		p, _ := behind(t, through)
		time.Sleep(time.Minute)
		require.True(t, p.Read().IsStuck())
		require.Contains(t, p.Read().Slow, "19 KiB")
		require.False(t, p.Read().Fails(), "all may be overloaded")
		require.Zero(t, through.largePuts.Load())

		p.Ask(false, true)
		time.Sleep(outlier.Limit + time.Second)
		require.Contains(t, p.Read().Problem, "size limit")
		require.False(t, p.Read().HasRecovered(true))
		through.healed.Store(true)
		p.Ask(true, true)
		time.Sleep(outlier.SickAfter + time.Second)
		require.True(t, p.Read().HasRecovered(true))
	})
}

func TestDroppedUploadsAreFoundWithoutAConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		through := &proxy{Store: objectstore.NewMemory(nil), dropsFrom: 2 * smallBytes}
		p := newPath(alone(through), always, always)
		go p.run(t.Context())
		synctest.Wait()
		records := make([]byte, through.dropsFrom)
		require.NoError(t, objectstore.Intercept(through, p.observe).Put(t.Context(), "key", bytes.NewReader(records), through.dropsFrom))
		time.Sleep(outlier.SickAfter)
		require.Contains(t, p.Read().Problem, "cannot read back")
	})
}

func TestALargeDownloadFailsOnlyIfItStalls(t *testing.T) {
	for stalls, want := range map[bool]string{true: outlier.Failed, false: outlier.Impaired} {
		synctest.Test(t, func(t *testing.T) {
			through := &proxy{Store: objectstore.NewMemory(nil), fault: func(ctx context.Context, kind objectstore.Request, _ int64) error {
				if kind == objectstore.RequestPut {
					return nil
				}
				if stalls {
					time.Sleep(time.Second)
					storestall.Note(ctx)
				}
				return sleep.For(ctx, time.Hour)
			}}
			p := newPath(alone(through), always, always)
			go p.run(t.Context())
			p.Ask(false, true)
			time.Sleep(2*outlier.Limit + time.Second)
			require.Equal(t, want, p.Read().Rounds[0].Result)
		})
	}
}

func TestACanceledTransferIsNotStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPath(alone(objectstore.NewMemory(nil)), always, always)
		ctx, cancel := context.WithCancel(storestall.WithSize(t.Context(), 1<<20))
		time.AfterFunc(time.Second, cancel)
		require.Error(t, p.observe(ctx, objectstore.RequestGet, func() error { return sleep.For(ctx, time.Hour) }))
		time.Sleep(outlier.Limit)
		require.Equal(t, Reading{}, p.Read())
	})
}

func TestTheProbeCostsLittleWhileTroubleLasts(t *testing.T) {
	for name, test := range map[string]struct {
		through         *proxy
		puts, largePuts int32
	}{
		"an object is lost": {&proxy{}, 4 * 60, 3},
		"reads are denied":  {rejecting(objectstore.RequestGet, objectstore.CauseDenied, 10), 8 * 60, 12},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.through.Store = objectstore.NewMemory(nil)
			p := newPath(alone(test.through), always, always)
			go p.run(t.Context())
			for range time.Minute / time.Second {
				p.NoteDamage()
				time.Sleep(time.Second)
				require.NotEmpty(t, p.Read().Unreadable)
			}
			require.Equal(t, test.through.fault != nil, p.Read().Doubts(), name)
			require.LessOrEqual(t, test.through.puts.Load(), test.puts, name)
			require.LessOrEqual(t, test.through.largePuts.Load(), test.largePuts, name)
		})
	}
}

func TestAClusterThatMayNotWriteOnlyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		through := &proxy{Store: objectstore.NewMemory(nil)}
		p := newPath(alone(through), always, func() bool { return false })
		go p.run(t.Context())
		p.Ask(true, true)
		time.Sleep(outlier.SickAfter)
		require.True(t, p.Read().HasRecovered(true))
		require.Zero(t, through.puts.Load())
	})
}

func TestRequestsThatLoseToTheirHedgesShowSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPath(alone(objectstore.NewMemory(nil)), always, always)
		for range silentBy {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(outlier.Quick, cancel)
			require.Error(t, p.observe(ctx, objectstore.RequestPut, func() error { return sleep.For(ctx, time.Hour) }))
		}
		require.Contains(t, p.Read().Silent, "stopped responding")
		require.NoError(t, p.observe(t.Context(), objectstore.RequestPut, func() error { return sleep.For(t.Context(), outlier.Quick) }))
		require.Empty(t, p.Read().Silent, "the store is slow")
	})
}

func TestSilentConnectionsAreToldFromASlowStore(t *testing.T) {
	for name, test := range map[string]struct {
		requests int
		retry    time.Duration
		silent   bool
	}{
		"one lost request":         {1, 0, false},
		"new connections work":     {silentBy, 0, true},
		"the retries are slow too": {silentBy, 2 * outlier.Quick, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPath(alone(objectstore.NewMemory(nil)), always, always)
			for range test.requests {
				ctx := storestall.Track(t.Context())
				require.NoError(t, p.observe(ctx, objectstore.RequestPut, func() error {
					storestall.Note(ctx)
					return sleep.For(ctx, test.retry)
				}))
			}
			require.Equal(t, test.silent, p.Read().Silent != "", name)
			time.Sleep(2 * degradedFor)
			require.Empty(t, p.Read().Silent, name)
		})
	}
}
