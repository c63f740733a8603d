package bearer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errUnavailable = errors.New("the issuer is unavailable")

// issuer numbers its tokens by their fetch. They last an hour.
type issuer struct {
	*Cache
	log          bytes.Buffer
	fetches      atomic.Int32
	fails, hangs atomic.Bool
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{}
	i.Cache = NewCache(func(ctx context.Context, _ bool) (Token, error) {
		number := i.fetches.Add(1)
		if i.hangs.Load() {
			<-ctx.Done()
			return Token{}, ctx.Err()
		}
		if i.fails.Load() {
			return Token{}, errUnavailable
		}
		return Token{fmt.Sprint(number), time.Now().Add(time.Hour)}, nil
	}, slog.New(slog.NewTextHandler(&i.log, nil)))
	t.Cleanup(i.Close)
	require.Equal(t, "1", i.tokenAfter(t, 0))
	return i
}

// tokenAfter returns the token or the error of a request that has a deadline of two seconds.
func (i *issuer) tokenAfter(t *testing.T, d time.Duration) string {
	time.Sleep(d)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	token, err := i.Get(ctx)
	synctest.Wait()
	if err != nil {
		return err.Error()
	}
	return token.Value
}

func TestRenewalAtHalfLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		require.Equal(t, "1", i.tokenAfter(t, 29*time.Minute))
		require.EqualValues(t, 1, i.fetches.Load())
		i.tokenAfter(t, time.Minute)
		require.Equal(t, "2", i.tokenAfter(t, 0))
	})
}

func TestTokenOutlastsFailedRenewals(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			i := newIssuer(t)
			i.fails.Store(true)
			i.hangs.Store(hangs)
			for range 3600 - 1 {
				require.Equal(t, "1", i.tokenAfter(t, time.Second))
			}
			require.Less(t, i.fetches.Load(), int32(70))
			require.Equal(t, 1, strings.Count(i.log.String(), "cannot renew"))
			require.NotEqual(t, "1", i.tokenAfter(t, time.Second))

			i.fails.Store(false)
			i.hangs.Store(false)
			token := i.tokenAfter(t, fetchTimeout)
			require.Equal(t, fmt.Sprint(i.fetches.Load()), token)
		})
	}
}

func TestRequestsDoNotFloodAFailingIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		i.fails.Store(true)
		time.Sleep(time.Hour)
		for end := time.Now().Add(10 * minPause); time.Now().Before(end); {
			require.Equal(t, errUnavailable.Error(), i.tokenAfter(t, minPause/10))
		}
		require.EqualValues(t, 1+11, i.fetches.Load())
	})
}

func TestRejectedTokenIsReplacedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		var requests sync.WaitGroup
		for range 50 {
			requests.Go(func() {
				i.Reject("1")
				token, err := i.Get(t.Context())
				assert.NoError(t, err)
				assert.Equal(t, "2", token.Value)
			})
		}
		requests.Wait()
		i.Reject("2")
		require.Equal(t, "2", i.tokenAfter(t, 0), "a store that rejects every token causes one fetch a second")
		time.Sleep(minPause)
		i.Reject("1")
		require.Equal(t, "2", i.tokenAfter(t, 0), "a late response says nothing of the present token")

		i.fails.Store(true)
		i.Reject("2")
		require.Equal(t, "2", i.tokenAfter(t, 0), "a rejected token is better than none")
		require.EqualValues(t, 3, i.fetches.Load())
	})
}
