package transactions

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// loadRest keeps a Load light: the simulator needs about a millisecond for each log entry.
	loadRest = 500 * time.Millisecond
	// loadRecords are in each partition of a Load's source. The copiers need over ten minutes for them.
	loadRecords = 2000
)

// Load is one round of this process's copiers and readers, without scripts or a proxy. It is for the simulator, which brings its own
// cluster and faults. Its functions fail as those of package must do.
type Load struct{ round *round }

// StartLoad creates the topics, and starts the clients. The copiers log their errors in logDir.
func StartLoad(ctx context.Context, brokers []kafka.Broker, dial kafka.Dial, logDir string) *Load {
	t := &running{brokers: brokers, dial: dial, logDir: logDir, rest: loadRest}
	for _, b := range brokers {
		t.bootstrap = append(t.bootstrap, b.Addr)
	}
	r := t.newRound(ctx, 0, loadRecords)
	r.stopReaders = r.startReaders(ctx)
	r.startOwnCopiers(ctx)
	return &Load{r}
}

// Stop ends the clients. It is idempotent.
func (l *Load) Stop() {
	l.round.stopWriters()
	l.round.stopReaders()
}

// Finish waits until each copier has committed once more, ends the clients, and returns the violations and what was counted.
func (l *Load) Finish(ctx context.Context) (violations []string, counted map[string]int) {
	r := l.round
	err := must.Try(func() { r.awaitCommits(ctx) })
	l.Stop()
	r.collect(ctx)
	violations = verify.Check(&r.history).Lines()
	if err != nil {
		violations = append(violations, err.Error())
	}
	return violations, r.snapshot()
}
