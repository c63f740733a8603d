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

func TestEnablingATableNamesTheFormatUnlessItsValuesAreKnown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "avro-value") {
			fmt.Fprint(w, "[1]")
			return
		}
		http.Error(w, `{"error_code": 40401}`, http.StatusNotFound)
	}))
	defer server.Close()
	registry := func(string) (*sr.Client, error) { return sr.NewClient(sr.URLs(server.URL)) }
	warnings := func(topic, have, change string) string {
		return strings.Join(TableFormatWarnings(t.Context(), registry, topic, configOf(have), configOf(change)), "\n")
	}
	require.Contains(t, warnings("plain", "", "table.enable=true"), "set table.format=json")
	require.Contains(t, warnings("plain", "table.mode=upsert", "table.enable=true"), "drop it first")
	require.Contains(t, warnings("plain", "table.enable=true", "table.format=json"), "table rewrite plain")
	require.Empty(t, warnings("plain", "table.enable=true table.format=json", "table.format=json"))
	require.Empty(t, warnings("avro", "", "table.enable=true"))
	require.Empty(t, warnings("plain", "", "retention.ms=1"))
	require.Empty(t, warnings("plain", "table.enable=true", "table.enable=true"))
	require.Empty(t, warnings("plain", "table.format=bytes", "table.enable=true"))
	require.Empty(t, warnings("plain", "", "table.enable=true table.format=json"))
	require.Empty(t, warnings("plain", "", "table.enable=true table.value.subject=orders"))
}

func configOf(pairs string) map[string]string {
	config := map[string]string{}
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		config[key] = value
	}
	return config
}
