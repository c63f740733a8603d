package kafka

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// historyOf returns the history of a client with two partitions. The key of an event is its time in milliseconds.
func historyOf(role clientRole, events map[time.Duration]string) *clientHistory {
	h := newClientHistory(clientKind{java, role}, "client", 2)
	for _, at := range slices.Sorted(maps.Keys(events)) {
		h.record(at*time.Millisecond, events[at])
	}
	return h
}

func TestPauseIsTheLongestGapOfAnyPartition(t *testing.T) {
	const faultAt, end = 5000 * time.Millisecond, 7000 * time.Millisecond
	type events = map[time.Duration]string
	for name, c := range map[string]struct {
		events events
		wantMs int64
	}{
		"the gap begins before the fault": {events{4900: "done 0 0", 4901: "done 1 0", 6900: "done 0 1", 6901: "done 1 1"}, 2000},
		"a gap before the fault does not count": {
			events{0: "done 0 0", 1: "done 1 0", 4990: "done 0 1", 4991: "done 1 1", 6000: "done 0 2", 6001: "done 1 2"}, 1010},
		"a response that was in flight does not end the pause": {
			events{4990: "done 0 0", 4991: "done 1 0", 5001: "done 0 1", 5002: "done 1 1", 6801: "done 0 2", 6802: "done 1 2"}, 1800},
		"one partition does not recover": {events{4900: "done 0 0", 4950: "done 1 0", 5900: "done 0 1", 6900: "done 0 2", 9000: "done 1 1"}, 2050},
		"failures and repetitions are no progress": {
			events{5000: "done 0 0", 5001: "done 1 0", 6000: "done 0 0", 6001: "done 1 1", 6100: "failed 0 1 refused"}, 2000},
	} {
		require.Equal(t, time.Duration(c.wantMs)*time.Millisecond, historyOf(classicRole, c.events).observe(faultAt, end).pause, name)
	}
}

func TestOnlyRebalancesDuringTheObservationCount(t *testing.T) {
	h := historyOf(classicRole, map[time.Duration]string{100: "assigned", 2000: "assigned", 9000: "assigned"})
	require.Equal(t, 1, h.observe(time.Second, 5*time.Second).rebalances)
}

func TestCountRecordsOfAWriter(t *testing.T) {
	h := historyOf(producerRole, map[time.Duration]string{1: "done 0 0", 2: "done 0 1", 3: "done 0 2", 4: "done 1 0", 5: "failed 1 1 refused"})
	require.Equal(t, "failed: 1, duplicated: 2, reordered: 1", countsAfter(h, []numberedRecord{{0, 0}, {0, 2}, {0, 1}, {0, 2}, {0, 0}, {1, 0}}))
	require.Equal(t, "lost: 1, failed: 1", countsAfter(h, []numberedRecord{{0, 0}, {0, 1}, {0, 2}}))
}

func TestCountRecordsOfAReader(t *testing.T) {
	events := map[time.Duration]string{1: "done 0 0", 2: "done 0 0", 3: "done 0 3", 4: "done 1 0"}
	require.Equal(t, "duplicated: 1", countsAfter(historyOf(shareRole, events), nil))
	require.Equal(t, "lost: 2, duplicated: 1", countsAfter(historyOf(classicRole, events), nil))
}

func countsAfter(h *clientHistory, stored []numberedRecord) string {
	var result clientResult
	h.countRecords(&result, stored)
	return countsOf([]clientResult{result})
}

func TestOneKillInTenMayMissTheTarget(t *testing.T) {
	trials := func(victim victimRole, count int, pause time.Duration) failoverResults {
		producer := clientResult{clientKind: clientKind{java, producerRole}, pause: pause}
		return slices.Repeat(failoverResults{{victim: victim, clients: []clientResult{producer}}}, count)
	}
	const fast, slow = 300 * time.Millisecond, 1500 * time.Millisecond
	oneSlow := append(trials(followerVictim, 9, fast), trials(followerVictim, 1, slow)...)
	require.False(t, oneSlow.targetOf(0, 0).missed)
	require.Equal(t, fast, pauseQuantile(oneSlow.matching(func(clientKind) bool { return true }), 90))

	twoSlow := append(trials(followerVictim, 8, fast), trials(followerVictim, 2, slow)...)
	require.True(t, twoSlow.targetOf(0, 0).missed)
	require.False(t, twoSlow.targetOf(0, bulkAllowance).missed)

	mixed := append(trials(followerVictim, 2, fast), trials(leaderVictim, 2, slow)...)
	require.Equal(t, target{text: "≤ 1 s, for the leader 2 s in 9 of 10"}, mixed.targetOf(0, 0))
}

func TestFailoverOptionsAreValidated(t *testing.T) {
	require.NoError(t, Options{ClientConfig: []string{"librdkafka:debug=broker"}}.Validate())
	require.ErrorContains(t, Options{Kills: -1}.Validate(), "--kills")
	for _, setting := range []string{"debug=broker", "kafkajs:a=b", "java:a", "java:=b"} {
		require.ErrorContains(t, Options{ClientConfig: []string{setting}}.Validate(), "--client-config", setting)
	}
}

func TestTheGuideRecommendsTheMeasuredTimeouts(t *testing.T) {
	guide, err := os.ReadFile("../../docs/guide/connecting.md")
	require.NoError(t, err)
	for _, library := range failoverLibraries() {
		require.Contains(t, string(guide), " `"+strings.Join(library.timeouts, "`, `")+"` |\n", library.name)
	}
}
