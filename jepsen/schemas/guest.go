package schemas

import (
	"context"
	"net/http"
	"time"

	"github.com/cpnode/cpnode/test/framework/must"
)

// guestTick is long, because the simulator needs about a millisecond for each log entry.
const guestTick = 400 * time.Millisecond

// Guest is this workload's clients and ledger for the simulator, which brings its own cluster and faults.
type Guest struct {
	ledger   *ledger
	archived int // registrations that a restore must keep
}

// NewGuest returns one that has registered nothing.
func NewGuest() *Guest { return &Guest{ledger: newLedger()} }

// Visit registers schemas at the registries until busy ends. Each registry must then accept another schema within the timeout, and have
// all that was acknowledged.
func (g *Guest) Visit(ctx, busy context.Context, client *http.Client, urls []string, timeout time.Duration) (violations []string, _ error) {
	var registries []registry
	for i := range max(2, len(urls)) { // each schema is read back at the next one
		registries = append(registries, registry{urls[i%len(urls)], client})
	}
	l := startLoad(ctx, registries, g.ledger, guestTick)
	err := must.Try(func() {
		defer l.stop()
		<-busy.Done()
		l.advanceWithin(ctx, 1, timeout)
		l.compare(ctx)
	})
	return g.ledger.violations, err
}

// MarkArchived says that a restore must keep what has been acknowledged until now.
func (g *Guest) MarkArchived() { g.archived = g.ledger.length() }

// Restored excuses the loss of what was acknowledged after MarkArchived.
func (g *Guest) Restored() { g.ledger.mayLoseFrom(g.archived) }
