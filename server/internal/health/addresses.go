package health

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	problems "github.com/cpnode/cpnode/internal/health/problem"
)

// redialAfter is the time between attempts to dial an advertised address, while the leader requests a check or a problem persists.
const redialAfter = 10 * time.Second

// Address is the advertised address of a Kafka listener.
type Address struct {
	Listener, Advertised string
	// Dial returns nil if a connection to the address reaches this process. It returns within a few seconds.
	Dial func(context.Context) error
}

// addressCheck detects that clients cannot reach the broker at an advertised address. The problem is only reported, and causes no failover.
type addressCheck struct {
	Address
	dialedAt time.Time
	outcome  atomic.Pointer[dialOutcome] // nil before the first dial has finished
	// problem stays set until a client or a dial reaches the broker. Otherwise the problem would clear as soon as clients stopped trying.
	problem string
}

type dialOutcome struct {
	err error
	at  time.Time
}

// recentDial returns the outcome of the last dial, or nil if no dial has finished recently.
func (c *addressCheck) recentDial() *dialOutcome {
	if outcome := c.outcome.Load(); outcome != nil && time.Since(outcome.at) < 2*redialAfter {
		return outcome
	}
	return nil
}

// reportAddresses returns a report for each advertised address. ReferredTo lists the brokers that this broker has recently reported to
// clients as partition leaders, so the leader knows where clients should arrive. An address's problem is cleared once a client has
// connected there, or the broker has reached itself by dialing the address.
func (w *Watcher) reportAddresses(broker Broker) (reports []api.AddressReport) {
	for _, c := range w.addresses {
		dial := c.recentDial()
		// LeadsHere means that the address leads to this process, as a recent dial has shown.
		report := api.AddressReport{Listener: c.Listener, LeadsHere: dial != nil && dial.err == nil}
		report.HasClients, report.ReferredTo = broker.ListenerUse(c.Listener)
		if c.problem != "" && (report.HasClients || report.LeadsHere) {
			c.problem = ""
			w.Logger.Info("this broker is now reached at its advertised address", "listener", c.Listener, "address", c.Advertised)
		}
		reports = append(reports, report)
	}
	return reports
}

// checkAddresses checks the broker's advertised addresses, as the leader's response to a health report requests. An address gets a problem
// if clients should have arrived there but have not (response.Missed), and the broker cannot reach itself there either. An address is
// dialed again while the leader requests a dial (response.Dial), or the problem persists.
func (w *Watcher) checkAddresses(ctx context.Context, response *api.ReportHealthResponse) {
	for _, c := range w.addresses {
		if dial := c.recentDial(); c.problem == "" && dial != nil && dial.err != nil && slices.Contains(response.Missed, c.Listener) {
			c.problem = fmt.Sprintf("clients are sent to its advertised address %s (listener %s), but none has arrived, "+
				"and it cannot reach itself there: %v", c.Advertised, c.Listener, dial.err)
			w.Logger.Error("this broker is not reached at its advertised address", "reason", c.problem, "remedy", problems.AddressRemedy)
		}
		if (c.problem != "" || slices.Contains(response.Dial, c.Listener)) && time.Since(c.dialedAt) >= redialAfter {
			c.dialedAt = time.Now()
			w.dialing.Go(func() {
				err := c.Dial(ctx)
				c.outcome.Store(&dialOutcome{err, time.Now()})
			})
		}
	}
}

// diagnoseAddresses returns the problem of the first address that has a problem.
func (w *Watcher) diagnoseAddresses() problem {
	for _, c := range w.addresses {
		if c.problem != "" {
			return problem{api.CauseAddress, c.problem}
		}
	}
	return problem{}
}
