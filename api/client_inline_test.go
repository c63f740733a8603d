package api

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// A caller who hears INLINE_REFUSED commits the records under another key, so no attempt may be left that can count.
func TestRefusedBytesDoNotHideAnEarlierAttempt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil) // it takes no bytes
		breaks := simtime.HTTPServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			panic(http.ErrAbortHandler)
		}))
		t.Cleanup(breaks.Close)
		commit := func(endpoints ...string) error {
			_, err := newClient(t, DefaultClientConfig(endpoints...)).CommitFile(t.Context(), &ops.CommitFileRequest{
				ObjectKey: "a", FileSize: 5, Bytes: ops.Bytes("hello"),
				Batches: []ops.CommitBatch{ops.PlainBatch(store.TopicID{15: 1}, 0, 1).At(0, 5)}})
			return err
		}
		requireCode(t, commit(s.url), ops.InlineRefused)
		for name, first := range map[string]string{"lost": breaks.URL, "under way": frozenEndpoint(t)} {
			err := commit(first, s.url)
			requireCode(t, err, ops.OutcomeUnknown)
			require.NotErrorIs(t, err, &ops.Error{Code: ops.InlineRefused}, name)
		}
	})
}
