package storehealth

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

func TestLuckyRequestsDoNotHideAPathThatSwallowsMost(t *testing.T) {
	for swallowedOfTen, isLost := range map[int32]bool{1: false, 7: true} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			var healed atomic.Bool
			send := func(ctx context.Context) error {
				if requests.Add(3)%10 >= swallowedOfTen || healed.Load() {
					return nil
				}
				_ = sleep.For(ctx, volleyTimeout)
				storestall.Note(ctx)
				return context.DeadlineExceeded
			}
			memory := objectstore.NewMemory(nil)
			p := newPulse(objectstore.Intercept(memory, func(ctx context.Context, _ objectstore.Request, do func() error) error {
				if err := send(ctx); err != nil {
					return err
				}
				return do()
			}), func() bool { return true })
			go p.run(t.Context())
			go func() {
				for sleep.For(t.Context(), 100*time.Millisecond) == nil {
					for _, kind := range []objectstore.Request{objectstore.RequestPut, objectstore.RequestGet} {
						ctx := storestall.Track(t.Context())
						go func() { _ = p.observe(ctx, kind, func() error { return send(ctx) }) }()
					}
				}
			}()

			time.Sleep(2 * volleyTimeout)
			for range 60 {
				time.Sleep(time.Second)
				v := p.Vitals()
				require.Equal(t, isLost, v.Lost != "")
				require.Equal(t, isLost, v.Refused, "only a process without stalls may take over")
				require.False(t, v.Unthrottled, "it is no successor of one with the same fault")
			}

			healed.Store(true)
			time.Sleep(2 * degradedFor)
			require.Equal(t, Vitals{Uploaded: true, Unthrottled: true}, p.Vitals())
		})
	}
}

func TestProcessVouchesAfterAStallOnlyOnceAVolleyHasPassed(t *testing.T) {
	p := newPulse(objectstore.NewMemory(nil), func() bool { return true })
	ctx := storestall.Track(t.Context())
	storestall.Note(ctx)
	p.note(ctx, objectstore.RequestGet, volleyTimeout, nil)
	p.note(t.Context(), objectstore.RequestPut, 0, nil)
	require.False(t, p.Vitals().Uploaded)
	p.noteVolley(volleyFailsAt - 1)
	require.True(t, p.Vitals().Uploaded)
}
