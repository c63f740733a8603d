package brokers

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runner"
)

// A quick look at the first test: one topic, written again when nobody remembers its producers.
func TestLeadersMove(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs three processes and their clients for most of a minute")
	}
	var out strings.Builder
	dir := filepath.Join(t.TempDir(), "run")
	err := runner.Run(t.Context(), []runner.Workload{Leaders}, []string{"--seed", "1", dir}, &out)
	t.Log(out.String())
	require.NoError(t, err)
	records, err := history.Read(filepath.Join(dir, checker.HistoryFile))
	require.NoError(t, err)
	acknowledged := 0
	for _, r := range records {
		if r.Op == history.KafkaProduce && r.Outcome == history.OK {
			acknowledged++
		}
	}
	require.Greater(t, acknowledged, 1000)
}

// What a client in another language says becomes history. What it was at when it ended may have been
// carried out, and it owns nothing any more.
func TestForeign(t *testing.T) {
	dir := t.TempDir()
	recorder, err := history.Create(filepath.Join(dir, "history"))
	require.NoError(t, err)
	r := &running{Testbed: &runner.Testbed{Dir: dir}, recorder: recorder, clients: kafka.New(recorder, nil)}
	now := time.Now().UnixNano()
	f := r.startForeign("shell", exec.Command("sh", "-c", fmt.Sprintf(`read topic
echo "begin 1 %[1]d own $topic/0 {}"
echo "begin 2 %[1]d produce $topic/1 {}"
echo "ok 2 %[2]d {}"
echo "begin 3 %[1]d produce $topic/1 {}"
echo "failed it is fenced"
echo "ok 4 %[1]d {}"
read end`, now, now+5)))
	f.Turn("orders")
	require.Eventually(t, func() bool { return f.owns() == 1 && f.moved() == 1 }, time.Minute, time.Millisecond)
	require.NoError(t, f.Stop(t.Context()))
	require.Equal(t, 2, f.moved())
	require.NoError(t, recorder.Close())
	records, err := history.Read(filepath.Join(dir, "history"))
	require.NoError(t, err)
	var said []string
	for _, r := range records {
		said = append(said, strings.TrimSpace(fmt.Sprintln(r.Op, r.Logs, r.Outcome, r.Message)))
	}
	require.ElementsMatch(t, []string{
		"produce [orders/1] ok", "failed [] unknown it is fenced",
		"failed [] unknown not a line that is understood here: ok 4 " + fmt.Sprint(now) + " {}",
		"own [orders/0] ok", "produce [orders/1] unknown the client has ended", "failed [] unknown exit status 1",
	}, said)
	require.EqualValues(t, 5, records[0].Return-records[0].Invoke)
}
