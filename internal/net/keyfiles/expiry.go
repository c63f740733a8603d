package keyfiles

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Expiry warns before a certificate of this node ends.
type Expiry struct {
	Ends   func() time.Time // zero without a certificate
	For    string           // what it is used for, such as "the raft port"
	Peer   string           // who checks it, such as "client"
	Logger *slog.Logger

	looked, said time.Time
}

const (
	expiryLook  = time.Minute // new files are noticed as soon
	expiryEarly = 14 * 24 * time.Hour
	expiryAgain = 24 * time.Hour
)

// Look warns when it is time. One goroutine may call it as often as it likes.
func (e *Expiry) Look(now time.Time) {
	if now.Sub(e.looked) < expiryLook {
		return
	}
	e.looked = now
	ends := e.Ends()
	if ends.IsZero() || ends.Sub(now) >= expiryEarly || now.Sub(e.said) < expiryAgain {
		return
	}
	e.said = now
	when := " expires soon, after which no "
	if ends.Before(now) {
		when = " has expired, so no "
	}
	e.Logger.Warn("this node's certificate for "+e.For+when+e.Peer+" can connect: replace the file; no restart is needed",
		"ends", ends.UTC().Format(time.RFC3339))
}

// Run looks until ctx ends.
func (e *Expiry) Run(ctx context.Context) {
	for ctx.Err() == nil {
		e.Look(time.Now())
		sleep.For(ctx, expiryLook)
	}
}

// Metric is 0 without a certificate.
func (e *Expiry) Metric(name string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name,
		Help: "Expiry of this node's certificate for " + e.For + ", in Unix time; 0 if there is none."}, func() float64 {
		return float64(max(0, e.Ends().Unix()))
	})
}
