package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/ops"
)

type declaredQuota struct {
	User     string `yaml:"user"`
	ClientID string `yaml:"client_id"`
	Produce  string `yaml:"produce"`
	Consume  string `yaml:"consume"`
	request  ops.AlterQuotaRequest
}

func (q *declaredQuota) resolve() (string, error) {
	if q.User+q.ClientID == "" || q.Produce+q.Consume == "" {
		return "", errors.New("needs user or client_id, and produce or consume")
	}
	if isGroupPrincipal(q.User) {
		return "", fmt.Errorf("user: a quota cannot name the group %s; set one for each of its users, or for *", q.User)
	}
	entity := q.entity()
	produce, produceErr := declaredRate("produce", q.Produce)
	consume, consumeErr := declaredRate("consume", q.Consume)
	q.request = ops.AlterQuotaRequest{Entity: entity, ProducerByteRate: produce, ConsumerByteRate: consume}
	return entityName(entity), cmp.Or(produceErr, consumeErr, wire.Check(&q.request))
}

func (q *declaredQuota) entity() ops.QuotaEntity {
	entity := ops.QuotaEntity{User: strings.TrimPrefix(q.User, "User:"), ClientID: q.ClientID}
	if entity.User == ops.Wildcard {
		entity.User, entity.DefaultUser = "", true
	}
	if entity.ClientID == ops.Wildcard {
		entity.ClientID, entity.DefaultClientID = "", true
	}
	return entity
}

func declaredRate(field, text string) (int64, error) {
	switch text {
	case "":
		return 0, nil
	case "none":
		return ops.RemoveQuota, nil
	}
	rate, err := config.ParseBytes(strings.TrimSuffix(text, "/s"))
	if err != nil || rate <= 0 {
		return 0, fmt.Errorf("%s: %q is not a rate above 0, such as 1MiB or 5MB, or none", field, text)
	}
	return rate, nil
}

// entityParts has * for a default, and is empty for the part that an entity lacks.
func entityParts(e ops.QuotaEntity) (user, clientID string) {
	user, clientID = e.User, e.ClientID
	if e.DefaultUser {
		user = ops.Wildcard
	}
	if e.DefaultClientID {
		clientID = ops.Wildcard
	}
	return user, clientID
}

func entityName(e ops.QuotaEntity) string {
	var parts []string
	user, clientID := entityParts(e)
	if user != "" {
		parts = append(parts, "user="+user)
	}
	if clientID != "" {
		parts = append(parts, "client_id="+clientID)
	}
	return strings.Join(parts, " ")
}

func rateOrNone(rate int64) string {
	if rate == 0 {
		return "none"
	}
	return size(rate) + "/s"
}

func (p *applyPlan) planQuotas(ctx context.Context) error {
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
		have, exists := remaining[want.request.Entity]
		action := actionCreate
		if exists {
			action = actionUpdate
		} else {
			newUsers = append(newUsers, want.User)
			warnOfClientIDPattern(p.cmd, want.ClientID)
		}
		p.planQuota(ctx, action, have, want.request)
		delete(remaining, want.request.Entity)
	}
	p.warnOfUnknownUsers(ctx, newUsers, p.declaredUsers())
	for _, q := range all.Quotas {
		if _, extra := remaining[q.Entity]; extra && p.prunes("quotas") {
			p.planQuota(ctx, actionDelete, q, quotaRemoval(q.Entity))
		}
	}
	return nil
}

func (p *applyPlan) planQuota(ctx context.Context, action string, have ops.Quota, r ops.AlterQuotaRequest) {
	var details []string
	compare := func(name string, from, asked int64) {
		if to := max(asked, 0); asked != 0 && to != from {
			details = append(details, fmt.Sprintf("%s %s -> %s", name, rateOrNone(from), rateOrNone(to)))
		}
	}
	compare("produce", have.ProducerByteRate, r.ProducerByteRate)
	compare("consume", have.ConsumerByteRate, r.ConsumerByteRate)
	if len(details) == 0 {
		return
	}
	p.add(action, "quota", entityName(r.Entity), details, func() error { return alterQuota(ctx, p.Client, &r) })
}
