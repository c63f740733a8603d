package kafkaclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParsePosition(t *testing.T) {
	now := time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) Position { return Position{atTime, now.Add(-d).UnixMilli()} }
	for text, want := range map[string]Position{
		"Earliest": {}, "end": {beforeEnd, 0}, "7": {atOffset, 7}, "-7": {beforeEnd, 7},
		"-1.5h": ago(90 * time.Minute), "-7d": ago(7 * 24 * time.Hour),
		"2026-01-31T09:00:00.000+01:00": ago(0), "2026-01-31 07:00": ago(time.Hour), "2026-01-31": ago(8 * time.Hour),
		"@1769846400": ago(0), "@1769846400000": ago(0), "1960-01-01": {atTime, 0},
	} {
		got, err := ParsePosition(text, now)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "-", "+1", "1h", "--1h", "@", "@-1", "01/02/2026", "1,500", "-9223372036854775808"} {
		_, err := ParsePosition(text, now)
		require.Error(t, err, text)
	}
}
