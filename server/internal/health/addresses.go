package health

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
)

// redialAfter is how often an advertised address is tried while the leader asks for that.
const redialAfter = 10 * time.Second

// Address is the advertised address of a Kafka listener.
type Address struct {
	Listener, Advertised string
	// Dial returns nil if a connection to the address arrives at this process. It ends within a few seconds.
	Dial func(context.Context) error
}

// addressCheck finds out whether clients cannot reach the broker at an address. That is only reported, and moves no work.
type addressCheck struct {
	Address
	dialedAt time.Time
	outcome  atomic.Pointer[dialOutcome] // nil before the first
	// problem is set until a client or a dial arrives, since clients that give up would otherwise end it.
	problem string
}

type dialOutcome struct {
	err error
	at  time.Time
}

// recentDial returns nil if there is none.
func (c *addressCheck) recentDial() *dialOutcome {
	if outcome := c.outcome.Load(); outcome != nil && time.Since(outcome.at) < 2*redialAfter {
		return outcome
	}
	return nil
}

// reportAddresses also ends the problems that the evidence refutes.
func (w *Watcher) reportAddresses(broker Broker) (reports []api.AddressReport) {
	for _, c := range w.addresses {
		dial := c.recentDial()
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

func (w *Watcher) checkAddresses(ctx context.Context, response *api.ReportHealthResponse) {
	for _, c := range w.addresses {
		if dial := c.recentDial(); c.problem == "" && dial != nil && dial.err != nil && slices.Contains(response.Missed, c.Listener) {
			c.problem = fmt.Sprintf("clients are sent to its advertised address %s (listener %s), but none has arrived, "+
				"and it cannot reach itself there: %v", c.Advertised, c.Listener, dial.err)
			w.Logger.Error("this broker is not reached at its advertised address", "reason", c.problem, "remedy", api.AddressCure)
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

// diagnoseAddresses returns the first problem.
func (w *Watcher) diagnoseAddresses() problem {
	for _, c := range w.addresses {
		if c.problem != "" {
			return problem{api.CauseAddress, c.problem}
		}
	}
	return problem{}
}
