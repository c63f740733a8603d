package ops

import "github.com/cpnode/cpnode/store"

// ListQuotasRequest lists all quotas, or none if `unless_version` is the current `version`.
type ListQuotasRequest struct {
	UnlessVersion int64 `json:"unless_version" default:"0" min:"0" doc:"The version that the caller has: if it is still current, quotas is empty."`
}

// ListQuotasResponse has the quotas, unless the caller has them.
type ListQuotasResponse struct {
	Version int64   `json:"version" doc:"Increases with each change; 0 if there never was a quota."`
	Quotas  []Quota `json:"quotas"`
}

// Quota is what each Kafka broker allows an entity.
type Quota struct {
	Entity           QuotaEntity `json:"entity"`
	ProducerByteRate int64       `json:"producer_byte_rate" doc:"Bytes per second; 0 if the entity has no such limit."`
	ConsumerByteRate int64       `json:"consumer_byte_rate" doc:"Bytes per second; 0 if the entity has no such limit."`
}

// Validate has nothing to check.
func (*ListQuotasRequest) Validate(Limits) error { return nil }

// Query is one row, or one scan of maxQuotas rows at most.
func (r *ListQuotasRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	totals, err := tx.QuotaTotals()
	answer := &ListQuotasResponse{Version: totals.Version, Quotas: []Quota{}}
	if err != nil || totals.Version == r.UnlessVersion {
		return answer, err
	}
	return answer, tx.Quotas(func(e store.QuotaEntity, q store.Quota) {
		answer.Quotas = append(answer.Quotas, Quota{QuotaEntity(e), q.ProducerByteRate, q.ConsumerByteRate})
	})
}
