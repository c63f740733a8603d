package migration

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheck(t *testing.T) {
	for want, log := range map[string][]string{
		"":          {"w 1", "w 2"},
		Lost:        {"w 1"},
		Moved:       {"w 0", "w 1", "w 2"},
		Disordered:  {"w 1", "w 2", "w 2"},
		AbortedRead: {"w 1", "w 2", "aborted 1"},
		Skipped:     {"w 1", "w 2", "w 3"},
	} {
		h := newHistory()
		h.acknowledge(record{Offset: 0, Value: "w 1"})
		h.acknowledge(record{Offset: 1, Value: "w 2"})
		h.Consumed = map[string]bool{"w 0": true, "w 1": true, "w 2": true}
		var records []record
		for offset, value := range log {
			records = append(records, record{Offset: int64(offset), Value: value, Timestamp: 7})
		}
		h.check(records, func(record) bool { return true })
		found, _, _ := strings.Cut(strings.Join(h.Violations, "\n"), ":")
		require.Equal(t, want, found)
	}
}
