package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/store"
)

// maxQuotas limits the number of entities with a quota, because each broker holds all of them in memory. Apply enforces it, so
// changing it requires a new feature level.
const maxQuotas = 10_000

// RemoveQuota is the rate that removes a limit.
const RemoveQuota = -1

// QuotaEntity identifies the clients to which a quota applies: by user, by client id, or by both.
type QuotaEntity struct {
	User            string `json:"user" default:"" maxlen:"512" doc:"User name or certificate subject; ANONYMOUS for clients that do not authenticate."`
	ClientID        string `json:"client_id" default:"" maxlen:"512"`
	DefaultUser     bool   `json:"default_user" default:"false" doc:"Instead of user: each user without a more specific quota."`
	DefaultClientID bool   `json:"default_client_id" default:"false" doc:"Instead of client_id: each client id without a more specific quota."`
}

// AlterQuotaRequest sets the quota of a user, a client id or both. A rate of -1 removes the limit, and an omitted rate is
// unchanged.
type AlterQuotaRequest struct {
	Entity           QuotaEntity `json:"entity"`
	ProducerByteRate int64       `json:"producer_byte_rate" default:"0" min:"-1" doc:"Bytes per second; 0 leaves the limit unchanged, -1 removes it."`
	ConsumerByteRate int64       `json:"consumer_byte_rate" default:"0" min:"-1" doc:"Bytes per second; 0 leaves the limit unchanged, -1 removes it."`

	ControllerMutationRate string `json:"controller_mutation_rate,omitzero" default:"" maxlen:"32" doc:"Partitions created or deleted per second, as a decimal number; -1 removes the limit."`
}

// AlterQuotaResponse has the error POLICY_VIOLATION if there would be too many quotas.
type AlterQuotaResponse struct {
	Error   Code   `json:"error"`
	Message string `json:"message,omitzero" default:"" doc:"Human-readable error message."`
}

// Validate requires an entity that clients can match.
func (r *AlterQuotaRequest) Validate(Limits) error {
	switch e := r.Entity; {
	case e == QuotaEntity{}:
		return invalid("entity", "must have a user or a client id, or the default of one")
	case e.User != "" && e.DefaultUser:
		return invalid("entity.default_user", "excludes user")
	case e.ClientID != "" && e.DefaultClientID:
		return invalid("entity.default_client_id", "excludes client_id")
	}
	if rate := r.ControllerMutationRate; rate != "" && rate != mutationrate.Remove && mutationrate.Parse(rate) == 0 {
		return invalid("controller_mutation_rate", "must be "+mutationrate.Rule+", or -1")
	}
	return nil
}

// Begin returns steps that log one entry, or none if nothing would change.
func (r *AlterQuotaRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide stores the entity's new rates if they differ. The limit on quotas applies only to an entity that has none yet.
func (r *AlterQuotaRequest) decide(tx *store.ReadTx, _ int64) (out decision[*AlterQuotaResponse], err error) {
	entity := store.QuotaEntity(r.Entity)
	old, err := tx.Quota(entity)
	if err != nil {
		return out, err
	}
	totals, err := tx.QuotaTotals()
	quota := store.Quota{
		ProducerByteRate: alteredRate(old.ProducerByteRate, r.ProducerByteRate),
		ConsumerByteRate: alteredRate(old.ConsumerByteRate, r.ConsumerByteRate),

		ControllerMutationRate: old.ControllerMutationRate,
	}
	if r.ControllerMutationRate != "" {
		quota.ControllerMutationRate = mutationrate.Format(mutationrate.Parse(r.ControllerMutationRate))
	}
	out.result = &AlterQuotaResponse{Error: None}
	switch {
	case quota == old:
	case old == store.Quota{} && totals.Entities >= maxQuotas:
		rejection := Errorf(PolicyViolation, "the limit of %d quotas is reached: remove some, or use a default quota", maxQuotas)
		out.result = &AlterQuotaResponse{rejection.Code, rejection.Message}
	default:
		out.write = func(tx *store.WriteTx) error { return tx.PutQuota(entity, quota) }
	}
	return out, err
}

// alteredRate returns the rate to store. A requested rate of 0 keeps the old one. RemoveQuota gives 0, which means no limit.
func alteredRate(old, asked int64) int64 {
	if asked == 0 {
		return old
	}
	return max(asked, 0)
}
