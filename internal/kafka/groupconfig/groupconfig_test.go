package groupconfig

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the manual's tables of group configs")

// Each table stands between two comments in its page.
func TestTheManualShowsTheTable(t *testing.T) {
	for groupType, page := range map[GroupType]string{Consumer: "consumer-groups", Share: "share-groups", Streams: "consumer-groups"} {
		path := "../../../docs/" + page + ".md"
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		begin := fmt.Sprintf("<!-- make docs: configs of %s groups -->\n\n", groupType)
		const end = "\n<!-- end of configs -->"
		before, rest, _ := strings.Cut(string(content), begin)
		table, after, found := strings.Cut(rest, end)
		require.True(t, found, "%s has no table for %s groups", path, groupType)
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(before+begin+tableOf(groupType)+end+after), 0o600))
			continue
		}
		require.Equal(t, tableOf(groupType), table, "run make docs")
	}
}

func tableOf(groupType GroupType) string {
	var table strings.Builder
	table.WriteString("| a group's config | default | values | meaning |\n| --- | --- | --- | --- |\n")
	for _, key := range All() {
		values := key.Rule
		switch {
		case key.GroupType != groupType:
			continue
		case key.Range.Max >= math.MaxInt32:
			values = fmt.Sprintf("at least %d", key.Range.Min)
		case key.IsNumber():
			values = fmt.Sprintf("%d to %d", key.Range.Min, key.Range.Max)
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", key.Name, cmp.Or(key.Default, "none"), values, key.Doc)
	}
	return table.String()
}

func TestCheck(t *testing.T) {
	ranges := Ranges{ShareDeliveryLimit: {5, 2, 20}, ShareTiming.HeartbeatInterval: {5000, 5000, 90_000}}
	require.NoError(t, ranges.Check(map[string]string{"share.delivery.count.limit": "20"}))
	for pair, problem := range map[string]string{
		"share.delivery.count.limit=21":     "must be 2 to 20 (group.share.min.delivery.count.limit and",
		"consumer.session.timeout.ms=44999": "must be 45000 to 60000 (group.consumer.min.session.timeout.ms and",
		"consumer.session.timeout.ms=soon":  "must be a number of milliseconds",
		"streams.num.warmup.replicas=21":    "must be 0 to 20",
		"share.heartbeat.interval.ms=45000": "must be less than share.session.timeout.ms",
		"share.renew.acknowledge.enable=1":  "must be true or false",
		"share.auto.offset.reset=never":     "ISO 8601",
		"share.isolation.levl=1":            "did you mean share.isolation.level",
		"other=1":                           "the keys are consumer.assignment.interval.ms, ",
	} {
		name, value, _ := strings.Cut(pair, "=")
		require.ErrorContains(t, ranges.Check(map[string]string{name: value}), problem)
	}
}

func TestOffsetResets(t *testing.T) {
	for text, want := range map[string]time.Duration{"P2D": 48 * time.Hour, "pt1h30m": 90 * time.Minute, "PT0,5S": time.Second / 2} {
		got, err := ParseOffsetReset("by_duration:" + text)
		require.NoError(t, err, text)
		require.Equal(t, OffsetReset{ByDuration: true, Duration: want}, got)
	}
	longest, err := ParseOffsetReset("by_duration:P99999999999999999999D")
	require.NoError(t, err)
	require.Greater(t, longest.Duration, 200*365*24*time.Hour)
	for _, text := range []string{"", "none", "PT1H", "by_duration:", "by_duration:P", "by_duration:P1DT", "by_duration:PT-1H"} {
		_, err := ParseOffsetReset(text)
		require.Error(t, err, text)
	}
}
