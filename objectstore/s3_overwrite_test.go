package objectstore_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

func TestBrokenOverwriteExposesAServerThatWritesInPlace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		remains func(old, received []byte) []byte // nil for no object
		want    error
	}{
		"keeps":       {func(old, _ []byte) []byte { return old }, nil},
		"removes":     {func(_, _ []byte) []byte { return nil }, storeprobe.ErrNotAtomic},
		"truncates":   {func(_, received []byte) []byte { return received }, storeprobe.ErrNotAtomic},
		"writes over": {func(old, received []byte) []byte { return append(received, old[len(received):]...) }, storeprobe.ErrNotAtomic},
	} {
		t.Run(name, func(t *testing.T) {
			var object atomic.Pointer[[]byte]
			var puts atomic.Int32
			steps := make(chan struct{}, 2) // the overwrite has begun, and it has ended
			bucket := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
				switch {
				case r.Method == http.MethodPut && puts.Add(1) == 1:
					content, _ := io.ReadAll(r.Body)
					object.Store(&content)
				case r.Method == http.MethodPut:
					var received bytes.Buffer
					_, _ = io.CopyN(&received, r.Body, 1000)
					steps <- struct{}{}
					_, err := io.Copy(&received, r.Body)
					assert.Error(t, err, "the body must be incomplete")
					object.Store(new(c.remains(*object.Load(), received.Bytes())))
					steps <- struct{}{}
					panic(http.ErrAbortHandler) // after a response, the server would linger for half a second
				case r.Header.Get("Range") != "" && *object.Load() != nil:
					http.ServeContent(w, r, "", time.Now(), bytes.NewReader(*object.Load()))
				default:
					return false
				}
				return true
			})
			s, err := objectstore.OpenS3(t.Context(), bucket)
			require.NoError(t, err)
			defer s.Close()
			require.ErrorIs(t, storeprobe.BreakOffOverwrite(t.Context(), s, func(context.Context) { <-steps }), c.want)
			require.EqualValues(t, 2, puts.Load(), "the broken upload is not repeated")
		})
	}
}
