package planner

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/quotas"
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/ops"
)

func (p *plan) planQuotas(ctx context.Context) error {
	if p.want.Quotas == nil {
		return nil
	}
	all, err := p.ListQuotas(ctx, &ops.ListQuotasRequest{})
	if err != nil {
		return err
	}
	remaining := map[ops.QuotaEntity]ops.Quota{}
	for _, q := range all.Quotas {
		remaining[q.Entity] = q
	}
	var newUsers []string
	for _, want := range p.want.Quotas {
		have, exists := remaining[want.Request.Entity]
		action := actionCreate
		if exists {
			action = actionUpdate
		} else {
			newUsers = append(newUsers, want.User)
			quotas.WarnOfClientIDPattern(p.Cmd, want.ClientID)
		}
		p.planQuota(ctx, action, have, want.Request)
		delete(remaining, want.Request.Entity)
	}
	permission.WarnOfUnknownUsers(ctx, p.Session, newUsers, p.declaredUsers())
	for _, q := range all.Quotas {
		if _, extra := remaining[q.Entity]; extra && p.prunes("quotas") {
			p.planQuota(ctx, actionDelete, q, quotas.Removal(q))
		}
	}
	return nil
}

func (p *plan) planQuota(ctx context.Context, action string, have ops.Quota, r ops.AlterQuotaRequest) {
	var details []string
	compare := func(name string, from, asked int64) {
		if to := max(asked, 0); asked != 0 && to != from {
			details = append(details, fmt.Sprintf("%s %s -> %s", name, quotas.RateOrNone(from), quotas.RateOrNone(to)))
		}
	}
	compare("produce", have.ProducerByteRate, r.ProducerByteRate)
	compare("consume", have.ConsumerByteRate, r.ConsumerByteRate)
	mutations := mutationrate.Format(mutationrate.Parse(r.ControllerMutationRate)) // empty for a removal
	if r.ControllerMutationRate != "" && mutations != have.ControllerMutationRate {
		details = append(details, fmt.Sprintf("mutations %s -> %s",
			quotas.MutationRateOrNone(have.ControllerMutationRate), quotas.MutationRateOrNone(mutations)))
	}
	if len(details) == 0 {
		return
	}
	p.add(action, "quota", quotas.EntityName(r.Entity), details, func() error { return quotas.Alter(ctx, p.Client, &r) })
}
