package shares

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/shares/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Limits are what the members expect of their brokers.
var Limits = group.ShareLimits{
	SessionTimeout: 4 * time.Second, HeartbeatInterval: 300 * time.Millisecond,
	LockDuration: lockDuration, DeliveryLimit: deliveryLimit, MaxLocks: maxLocks,
}

// guestScale is light, because the simulator needs about a millisecond for each log entry.
var guestScale = scale{members: 3, plainPartitions: 2, pollEvery: 200 * time.Millisecond, writeEvery: 400 * time.Millisecond}

// Visit runs the clients of one round on a borrowed testbed until busy ends. The members must then finish all records, and one
// script follows.
func Visit(ctx, busy context.Context, testbed *runner.Testbed) (violations []string, _ error) {
	r := (&running{Testbed: testbed}).newRound("jobs", guestScale)
	err := must.Try(func() {
		r.createTopics(ctx)
		r.configureGroup(ctx, r.name)
		r.startClients(ctx)
		defer r.stopClients()
		<-busy.Done()
		r.settle(ctx)
		r.finish(ctx)
		if r.Random.IntN(2) == 0 {
			r.reset(ctx)
		} else {
			r.gap(ctx)
		}
	})
	return verify.Check(&r.history).Lines(), err
}
