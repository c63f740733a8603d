package quota

import (
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/ops"
)

const (
	// followInterval is how often a broker checks whether quotas have changed, and forgets idle clients.
	followInterval = 500 * time.Millisecond
	// listTimeout bounds the wait for a node that does not respond.
	listTimeout = 10 * time.Second
)

// Plane is what Limiters need of the control plane.
type Plane interface {
	ListQuotas(context.Context, *ops.ListQuotasRequest, ...api.Option) (*ops.ListQuotasResponse, error)
	QuotaVersion() int64
}

// Limiters are the limiters of one broker, one for each kind of quota.
type Limiters struct{ Produce, Fetch, Mutations *Limiter }

// NewLimiters returns limiters without quotas.
func NewLimiters() Limiters {
	return Limiters{Produce: newLimiter(byteShape), Fetch: newLimiter(byteShape), Mutations: newLimiter(mutationShape)}
}

// Follow keeps the limiters up to date until ctx ends. While the control plane is unavailable they keep their quotas.
func (l Limiters) Follow(ctx context.Context, plane Plane, logger *slog.Logger) {
	for version := int64(0); ctx.Err() == nil; sleep.For(ctx, followInterval) {
		l.Produce.Sweep(time.Now())
		l.Fetch.Sweep(time.Now())
		l.Mutations.Sweep(time.Now())
		if plane.QuotaVersion() == version {
			continue
		}
		listCtx, cancel := context.WithTimeout(ctx, listTimeout)
		listed, err := plane.ListQuotas(listCtx, &ops.ListQuotasRequest{UnlessVersion: version}, api.Stale())
		cancel()
		if err != nil {
			logger.Debug("kafka: cannot read client quotas; retrying", "error", err)
		} else if listed.Version != version {
			version = listed.Version
			l.set(listed.Quotas)
		}
	}
}

// set replaces all quotas.
func (l Limiters) set(quotas []ops.Quota) {
	produce := map[ops.QuotaEntity]float64{}
	fetch := map[ops.QuotaEntity]float64{}
	mutations := map[ops.QuotaEntity]float64{}
	for _, q := range quotas {
		produce[q.Entity] = float64(q.ProducerByteRate)
		fetch[q.Entity] = float64(q.ConsumerByteRate)
		mutations[q.Entity] = mutationrate.Parse(q.ControllerMutationRate)
	}
	l.Produce.Set(produce)
	l.Fetch.Set(fetch)
	l.Mutations.Set(mutations)
}
