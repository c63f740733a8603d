package schemaadmin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

func TestOnlyAVerdictStopsARegistration(t *testing.T) {
	for checkStatus, stops := range map[int]bool{
		http.StatusOK: false, http.StatusForbidden: false, http.StatusNotFound: false, http.StatusMethodNotAllowed: false,
		http.StatusUnprocessableEntity: true,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/compatibility/") {
				http.Error(w, "denied", http.StatusForbidden)
				return
			}
			w.WriteHeader(checkStatus)
			fmt.Fprint(w, `{"is_compatible": true}`)
		}))
		t.Cleanup(server.Close)
		registry, err := sr.NewClient(sr.URLs(server.URL))
		require.NoError(t, err)
		plan, err := PlanRegistration(t.Context(), registry, "s", sr.Schema{Schema: `"long"`})
		require.Equal(t, stops, err != nil, "status %d: %v", checkStatus, err)
		require.True(t, stops || !plan.Checked)
	}
}
