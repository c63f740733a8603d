package kafka

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuickReplayBesideTheRelay(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode and the relay, and starts three nodes")
	}
	profiles := t.TempDir()
	options := Options{Quick: true, Only: "speed-replay", More: CheckoutWorks(), Profiles: profiles, Objects: t.TempDir()}
	report, err := Run(t.Context(), options)
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, report.WriteMarkdown(&out))
	require.Regexp(t, `\| relay \| [\d.,]+ MB/s \|  \|  \| [1-9]\d* \| 0 \|`, out.String(), "the relay reads from the bucket")
	require.Regexp(t, `one partition \| [\d.,]+ MB/s \| [\d.,]+ MB/s: the relay \| [\d.]+ \|`, out.String())
	require.FileExists(t, filepath.Join(profiles, "speed-replay-zone-relay.cpu"))
}

func TestQuickRoundTrips(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode, and starts three nodes")
	}
	report, err := Run(t.Context(), Options{Quick: true, Only: "speed-round-trips", More: CheckoutWorks(), Objects: t.TempDir()})
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, report.WriteMarkdown(&out))
	require.Regexp(t, `round trips: a transaction over 50 partitions at one follower \| [1-9]\d+ \|`, out.String(), "the delay applies")
}

func TestSetSelectsItsWorks(t *testing.T) {
	selected, err := Options{Only: "tail,speed", Script: "script", More: CheckoutWorks()}.selectWorks()
	require.NoError(t, err)
	require.Len(t, selected, 11)
	for only, want := range map[string]string{
		"speed":              "speed-cpu needs --kafka",
		"speed-memory,speed": `"speed-memory" is named twice`,
		"tail,":              `unknown work ""`,
	} {
		require.ErrorContains(t, Options{Only: only, More: CheckoutWorks()}.Validate(), want)
	}
}

func TestSpeedRowsThatFlatterMiss(t *testing.T) {
	met := pair{own: 3, other: 2}.held("", atMost, 1.5)
	require.False(t, met.atRateOf(flow{offered: 200, written: 199}).target.missed)
	require.True(t, met.atRateOf(flow{offered: 200, written: 150}).target.missed)
	require.True(t, pair{own: 3}.held("", atLeast, 1).target.missed, "there is nothing to compare with")
}

func TestMedianIsByRatio(t *testing.T) {
	runs := []pair{{own: 9, other: 1}, {own: 8, other: 8}, {own: 2, other: 1}}
	require.Equal(t, runs[2], median(runs, pair.ratio))
}
