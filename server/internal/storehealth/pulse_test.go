package storehealth

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

type fault func(context.Context, objectstore.Request) error

func failing(kind objectstore.Request, cause objectstore.Cause) fault {
	return func(_ context.Context, asked objectstore.Request) error {
		if asked != kind {
			return nil
		}
		return &objectstore.Error{Cause: cause, Err: errors.New("503")}
	}
}

func TestVitals(t *testing.T) {
	delayed := func(by time.Duration) fault {
		return func(ctx context.Context, _ objectstore.Request) error { return sleep.For(ctx, by) }
	}
	type found struct{ lost, slow, throttled bool }
	for name, test := range map[string]struct {
		ofStore, ofOwnRequests fault
		want                   found
	}{
		"PUTs fail":             {ofStore: failing(objectstore.RequestPut, objectstore.CauseUnavailable), want: found{lost: true}},
		"GETs are denied":       {ofStore: failing(objectstore.RequestGet, objectstore.CauseDenied), want: found{lost: true}},
		"no response":           {ofStore: delayed(time.Hour), want: found{lost: true, slow: true}},
		"slow":                  {ofStore: delayed(3 * time.Second), want: found{slow: true}},
		"one object is damaged": {ofOwnRequests: failing(objectstore.RequestGet, objectstore.CauseUnavailable)},

		"all PUTs are throttled": {
			ofStore: failing(objectstore.RequestPut, objectstore.CauseThrottled), want: found{lost: true, throttled: true},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var healed atomic.Bool
			var probes atomic.Int32
			meet := func(ctx context.Context, f fault, kind objectstore.Request) error {
				if f == nil || healed.Load() {
					return nil
				}
				return f(ctx, kind)
			}
			memory := objectstore.NewMemory(nil)
			p := newPulse(objectstore.Intercept(memory, func(ctx context.Context, kind objectstore.Request, do func() error) error {
				probes.Add(1)
				if err := meet(ctx, test.ofStore, kind); err != nil {
					return err
				}
				return do()
			}), func() bool { return true })
			go p.run(t.Context())
			for _, kind := range []objectstore.Request{objectstore.RequestPut, objectstore.RequestGet} {
				go func() {
					for sleep.For(t.Context(), 250*time.Millisecond) == nil {
						ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
						_ = p.observe(ctx, kind, func() error {
							return errors.Join(meet(ctx, test.ofStore, kind), meet(ctx, test.ofOwnRequests, kind))
						})
						cancel()
					}
				}()
			}

			time.Sleep(slowAfter + lostAfter + time.Second)
			require.Equal(t, test.want.lost, p.Vitals().Lost != "", name)
			time.Sleep(20 * time.Second)
			v := p.Vitals()
			require.Equal(t, test.want, found{v.Lost != "", v.Slow != "", v.Throttled != ""}, name)
			require.Equal(t, test.want == found{}, v.Uploaded, name)

			healed.Store(true)
			time.Sleep(time.Minute)
			before := probes.Load()
			time.Sleep(time.Minute)
			require.Equal(t, Vitals{Uploaded: true, Unthrottled: true}, p.Vitals(), name)
			require.Equal(t, before, probes.Load(), "%s: a store that works is not probed", name)
			_, err := memory.Stat(t.Context(), p.key)
			require.ErrorIs(t, err, objectstore.ErrNotFound, name)
		})
	}
}

func TestRequestsThatLoseToTheirHedgesShowSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPulse(objectstore.NewMemory(nil), func() bool { return true })
		for range silentBy {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(slowAfter, cancel)
			require.Error(t, p.observe(ctx, objectstore.RequestPut, func() error { return sleep.For(ctx, time.Hour) }))
		}
		require.Contains(t, p.Vitals().Silent, "silent")
		require.NoError(t, p.observe(t.Context(), objectstore.RequestPut, func() error { return sleep.For(t.Context(), slowAfter) }))
		require.Empty(t, p.Vitals().Silent, "the store is slow")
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
		"the retries are slow too": {silentBy, 2 * slowAfter, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPulse(objectstore.NewMemory(nil), func() bool { return true })
			for range test.requests {
				ctx := storestall.Track(t.Context())
				require.NoError(t, p.observe(ctx, objectstore.RequestPut, func() error {
					storestall.Note(ctx)
					return sleep.For(ctx, test.retry)
				}))
			}
			require.Equal(t, test.silent, p.Vitals().Silent != "", name)
			time.Sleep(2 * degradedFor)
			require.Empty(t, p.Vitals().Silent, name)
		})
	}
}
