package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/page"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/framework/must"
)

// A workload is checked in one of two ways. Either each round has a history and a checker of its own (Rounds, Conclude
// and CompareNodes), or the whole run is one history for package checker (Judge and NewRecorder).

// Rounds calls round until the run is over. That calls InjectRound once, and returns how much it has exercised.
func (t *Testbed) Rounds(ctx context.Context, round func(number int) report.Counts) {
	total := report.Counts{}
	for number := 1; number == 1 || t.hasNextFault(); number++ {
		must.Do(ctx.Err())
		must.In(fmt.Sprint("round ", number), func() {
			counts := round(number)
			t.Say("round %d has no violation: %s", number, counts)
			total.Add(counts)
		})
	}
	t.Say("all rounds: %s", total)
}

// CompareNodes stops the nodes, whose states must be intact and equal.
func (t *Testbed) CompareNodes(ctx context.Context) {
	must.Do(cluster.CompareBrokers(ctx, t.Cluster))
	t.Say("the nodes have equal states, and pass cpnode check")
}

// Conclude saves a round's history, and fails if the round has failed or has violations. It reports both, since a violation
// is the likely cause of a failure.
func (t *Testbed) Conclude(history any, violations []string, failure error) {
	must.Do(os.WriteFile(t.Path("history.json"), must.Get(json.Marshal(history)), 0o600))
	if len(violations) > 0 {
		failure = errors.Join(failure, fmt.Errorf("violations:\n  %s", strings.Join(violations, "\n  ")))
	}
	must.Do(failure)
}

// Judge calls record, closes the testbed, and has package checker judge the directory, also if record has failed.
func (t *Testbed) Judge(ctx context.Context, record func()) {
	ended := must.Try(record)
	must.Get(page.Judge(ctx, t.Dir, t.Options.Seed, errors.Join(ended, t.close()), t.Out))
}

// NewRecorder begins the history that Judge checks. The run's time starts again, on the history's clock.
func (t *Testbed) NewRecorder() *history.Recorder {
	recorder := must.Get(history.Create(t.Path(checker.HistoryFile)))
	t.Defer(recorder.Close)
	t.clock = recorder.Now
	return recorder
}
