// Package words puts counts, sizes and times into the sentences that the command line and the web UI show.
package words

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"
)

// Counted is a number with its noun: 1 batch, 2 batches.
func Counted[N int | int64](n N, noun string) string {
	return fmt.Sprint(n, " ", english.PluralWord(int(n), noun, ""))
}

// Size shows bytes for people.
func Size(bytes int64) string {
	const unit = 1024
	if bytes < unit {
		return fmt.Sprintf("%d B", bytes)
	}
	value, prefix := float64(bytes)/unit, 0
	for value >= unit {
		value, prefix = value/unit, prefix+1
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTPE"[prefix])
}

// Time shows Unix milliseconds in UTC.
func Time(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
