package declaration

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/quotas"
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/ops"
)

// Quota is an item of the section quotas.
type Quota struct {
	User      string                `yaml:"user"`
	ClientID  string                `yaml:"client_id"`
	Produce   string                `yaml:"produce"`
	Consume   string                `yaml:"consume"`
	Mutations string                `yaml:"mutations"`
	Request   ops.AlterQuotaRequest `yaml:"-"` // what the item stands for
}

// Resolve validates the item, sets Request, and returns the name of its entity.
func (q *Quota) Resolve() (string, error) {
	if q.User+q.ClientID == "" || q.Produce+q.Consume+q.Mutations == "" {
		return "", errors.New("needs user or client_id, and produce or consume or mutations")
	}
	if permission.IsGroupPrincipal(q.User) {
		return "", fmt.Errorf("user: a quota cannot name the group %s; set one for each of its users, or for *", q.User)
	}
	entity := q.Entity()
	produce, produceErr := declaredRate("produce", q.Produce)
	consume, consumeErr := declaredRate("consume", q.Consume)
	mutations, mutationsErr := declaredMutationRate(q.Mutations)
	q.Request = ops.AlterQuotaRequest{
		Entity: entity, ProducerByteRate: produce, ConsumerByteRate: consume, ControllerMutationRate: mutations,
	}
	return quotas.EntityName(entity), cmp.Or(produceErr, consumeErr, mutationsErr, wire.Check(&q.Request))
}

// Entity is whom the quota applies to.
func (q *Quota) Entity() ops.QuotaEntity {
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

func declaredMutationRate(text string) (string, error) {
	switch text {
	case "":
		return "", nil
	case "none":
		return mutationrate.Remove, nil
	}
	rate := mutationrate.Parse(strings.TrimSuffix(text, "/s"))
	if rate == 0 {
		return "", fmt.Errorf("mutations: %q is not a number of partitions per second above 0, such as 5 or 0.5, or none", text)
	}
	return mutationrate.Format(rate), nil
}
