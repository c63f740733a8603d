package storehealth

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// proxy changes downloads, or drops uploads, until it is healed.
type proxy struct {
	objectstore.Store
	change     func(body []byte) ([]byte, error) // nil drops the uploads
	healed     atomic.Bool
	puts, gets atomic.Int32
}

func (p *proxy) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	p.puts.Add(1)
	if p.change == nil && !p.healed.Load() {
		return nil
	}
	return p.Store.Put(ctx, key, body, size)
}

func (p *proxy) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	p.gets.Add(1)
	return p.Store.Stat(ctx, key)
}

func (p *proxy) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	p.gets.Add(1)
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

func pulseBehind(t *testing.T, change func([]byte) ([]byte, error)) (*Pulse, *proxy) {
	through := &proxy{Store: objectstore.NewMemory(nil), change: change}
	p := newPulse(through, func() bool { return true })
	go p.run(t.Context())
	synctest.Wait()
	return p, through
}

var wrongResponses = map[string]func([]byte) ([]byte, error){
	"no such object": func([]byte) ([]byte, error) { return nil, objectstore.ErrNotFound },
	"a login page":   func([]byte) ([]byte, error) { return []byte("<html>Please sign in</html>"), nil },
	"a flipped bit in large bodies": func(body []byte) ([]byte, error) {
		if len(body) > 100_000 {
			body[len(body)-5] ^= 1
		}
		return body, nil
	},
	"dropped uploads": nil,
}

func TestAPathWithWrongResponsesIsLostOnceAnotherProcessReadsBack(t *testing.T) {
	for name, change := range wrongResponses {
		synctest.Test(t, func(t *testing.T) {
			p, through := pulseBehind(t, change)
			if change == nil {
				require.NoError(t, objectstore.Intercept(through, p.observe).Put(t.Context(), "key", strings.NewReader("record"), 6))
			} else {
				go p.WatchDamage(t.Context(), func() int64 { return 1 })
			}
			time.Sleep(slowAfter + time.Second)
			require.True(t, p.Vitals().Starved, name)
			require.Contains(t, probeLargeFor(p, lostAfter).Lost, "cannot read back", name)
			for range time.Minute / time.Second {
				time.Sleep(time.Second)
				require.NotEmpty(t, p.Vitals().Lost, "%s: it stays out without any consumer", name)
				require.False(t, p.Vitals().Starved, "%s: the others need not probe any more", name)
			}

			through.healed.Store(true)
			time.Sleep(readBackPause + time.Second)
			require.Equal(t, Vitals{}, p.Vitals(), name)
			before := through.puts.Load() + through.gets.Load()
			time.Sleep(time.Minute)
			require.Equal(t, before, through.puts.Load()+through.gets.Load(), name)
		})
	}
}

func TestWrongResponsesThatAllShareMoveNothing(t *testing.T) {
	for name, change := range wrongResponses {
		synctest.Test(t, func(t *testing.T) {
			p, _ := pulseBehind(t, change)
			p.ProbeLarge(false)
			time.Sleep(time.Second)
			require.False(t, p.Vitals().UploadedLarge, "%s: it does not vouch for the store", name)

			p.noteUnreadable()
			time.Sleep(slowAfter)
			p.ProbeLarge(true) // a success from before the fault
			time.Sleep(time.Minute)
			require.Equal(t, Vitals{Starved: true}, p.Vitals(), name)
		})
	}
}

func TestAResponseThatCannotBeParsedStartsAReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, through := pulseBehind(t, func([]byte) ([]byte, error) {
			return nil, &objectstore.Error{Cause: objectstore.CauseUnavailable, Err: errors.New("Last-Modified time format is invalid")}
		})
		require.NoError(t, through.Put(t.Context(), "key", strings.NewReader("record"), 6))
		require.Error(t, objectstore.ReadRange(t.Context(), objectstore.Intercept(through, p.observe), "key", 0, make([]byte, 6)))
		time.Sleep(slowAfter + time.Second)
		require.True(t, p.Vitals().Starved)
	})
}

func TestALostObjectShowsAndCostsFewProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, through := pulseBehind(t, nil)
		through.healed.Store(true)
		var damagedReads atomic.Int64
		go p.WatchDamage(t.Context(), damagedReads.Load)
		for range time.Minute / time.Second {
			damagedReads.Add(1)
			time.Sleep(time.Second)
			require.NotEmpty(t, p.Vitals().Unreadable)
			require.False(t, p.Vitals().Starved || p.Vitals().InDoubt)
		}
		require.EqualValues(t, time.Minute/readBackPause, through.puts.Load())
		time.Sleep(degradedFor)
		require.Equal(t, Vitals{}, p.Vitals())
	})
}

func TestFewUploadsAreLookedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, through := pulseBehind(t, nil)
		through.healed.Store(true)
		const uploads = 200
		for range uploads {
			require.NoError(t, objectstore.Intercept(through, p.observe).Put(t.Context(), "key", strings.NewReader("record"), 6))
			time.Sleep(time.Minute / uploads)
		}
		require.EqualValues(t, uploads, through.puts.Load())
		require.EqualValues(t, time.Minute/lookUpPause, through.gets.Load())
	})
}
