package broker

import (
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/quota"
)

// Quotas keeps the accounts of clients. A node shares them between its broker and its HTTP API, so that a user has one mutation quota
// on all listeners of that node.
type Quotas struct{ limiters quota.Limiters }

// NewQuotas returns accounts that limit nobody until Follow runs.
func NewQuotas() *Quotas { return &Quotas{quota.NewLimiters()} }

// Follow keeps the quotas up to date until ctx ends.
func (q *Quotas) Follow(ctx context.Context, plane quota.Plane, logger *slog.Logger) {
	q.limiters.Follow(ctx, plane, logger)
}

// AdmitMutations is an [api.MutationQuota]. A request of the HTTP API has no client id.
func (q *Quotas) AdmitMutations(user string, partitions []int64) time.Duration {
	own, isLimited := q.limiters.Mutations.Find(quota.Client{User: user})
	if !isLimited {
		return 0
	}
	return own.Admit(time.Now(), partitions...)
}

// firstVersionWithQuotaError has the requests whose clients retry after THROTTLING_QUOTA_EXCEEDED (KIP-599), and the version from which
// on they do.
var firstVersionWithQuotaError = map[kmsg.Key]int16{kmsg.CreateTopics: 6, kmsg.CreatePartitions: 3, kmsg.DeleteTopics: 5}

// admitMutation charges the creation or deletion of partitions to the client's controller_mutation_rate. It sets the request's throttle
// time if the client has to wait.
//
// As in Kafka, a mutation of any size is admitted while the client has no debt, and is rejected while it has one. An older client does
// not know that error, so its mutations are always admitted, and its connection is muted until it has paid for them.
func (b *Broker) admitMutation(c *call, partitions int64) itemStatus {
	q, isLimited := b.quotas.Mutations.Find(c.quotaClient())
	if !isLimited || c.conn.isOwn() {
		return itemStatus{}
	}
	key := kmsg.Key(c.Key())
	firstVersion, hasQuotaError := firstVersionWithQuotaError[key]
	if hasQuotaError && c.GetVersion() < firstVersion {
		c.throttleMillis = c.conn.Charge(q, int(partitions), b.metrics.mutationsThrottled)
		b.reportThrottle(c, key, c.throttleMillis)
		return itemStatus{}
	}
	debt := q.Admit(time.Now(), partitions)
	if debt == 0 {
		return itemStatus{}
	}
	if c.throttleMillis == 0 { // the topics of one request share one wait
		b.metrics.mutationsThrottled.Add(debt.Seconds())
	}
	c.throttleMillis = int32(math.Ceil(debt.Seconds() * 1000))
	b.reportThrottle(c, key, c.throttleMillis)
	return errorStatus(kerr.ThrottlingQuotaExceeded, "the client has exceeded its controller_mutation_rate quota; retry after "+
		(time.Duration(c.throttleMillis)*time.Millisecond).String())
}
