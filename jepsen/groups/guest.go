package groups

import (
	"context"
	"math/rand/v2"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/groups/verify"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Timing is what the members expect of their brokers.
var Timing = group.Timing{SessionTimeout: session, HeartbeatInterval: interval, AssignmentInterval: interval / 3}

// Visit runs the members of one round on a borrowed testbed. They come and go until busy ends, and the group must then settle.
func Visit(ctx, busy context.Context, testbed *runner.Testbed) (violations []string, _ error) {
	r := (&running{testbed}).newRound("members")
	err := must.Try(func() {
		ctx, stop := context.WithCancel(ctx)
		defer r.clients.Wait()
		defer stop()
		r.createTopics(ctx)
		for _, kind := range kinds {
			r.join(ctx, kind)
		}
		amidChurn(func(r *round, ctx context.Context) { r.changeUntil(ctx, busy) })(r, ctx)
		r.settle(ctx)
	})
	return verify.Check(&r.history).Lines(), err
}

// changeUntil changes the topics, and lets the group go back to the classic protocol.
func (r *round) changeUntil(ctx, busy context.Context) {
	for sleep.For(busy, rand.N(session)) == nil {
		if rand.N(2) == 0 {
			r.changeTopics(ctx)
			continue
		}
		for _, m := range r.present(isModern) {
			m.tell(leave)
		}
	}
}
