package mix

import (
	"context"

	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/shares"
	"github.com/cpnode/cpnode/jepsen/transactions"
	"github.com/cpnode/cpnode/test/framework/must"
)

// startGuests starts the workloads of the fault runner that have topics of their own.
func (g *generation) startGuests() {
	if g.plan.Has(Copiers) {
		g.read(string(Copiers), (*actor).runCopiers)
	}
	if g.plan.Has(GroupMembers) {
		g.read(string(GroupMembers), host(groups.Visit))
	}
	if g.plan.Has(ShareMembers) {
		g.read(string(ShareMembers), host(shares.Visit))
	}
}

func host(visit func(ctx, busy context.Context, t *runner.Testbed) ([]string, error)) func(*actor, context.Context) {
	return func(a *actor, ctx context.Context) {
		// Their clients make no second attempt, so a bootstrap address must not be gone for good.
		nodes := a.site.kafkaAddrs()[:len(a.site.Endpoints)]
		violations, err := visit(ctx, a.busy, runner.Borrow(a.random.Uint64(), a.site.Network, a.control, nodes))
		a.report(violations)
		must.Do(err)
	}
}

func (a *actor) report(violations []string) {
	for _, violation := range violations {
		a.observer.Fail("%s: %s", a.name, violation)
	}
}

func (a *actor) runCopiers(ctx context.Context) {
	nodes := a.site.Brokers[:len(a.site.Endpoints)]
	load := transactions.StartLoad(ctx, nodes, kafka.DialOver(a.site.Network), a.site.Dir)
	defer load.Stop()
	<-a.busy.Done()
	must.Do(ctx.Err())
	violations, _ := load.Finish(ctx)
	a.report(violations)
}

func (a *actor) registerSchemas(ctx context.Context) {
	violations, err := a.schemas.Visit(ctx, a.busy, a.http, a.site.Registries, patience)
	a.report(violations)
	must.Do(err)
}
