package broker

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/ops"
)

// Kafka's entity types and quota keys.
const (
	entityUser, entityClientID, entityIP = "user", "client-id", "ip"
	producerByteRate, consumerByteRate   = "producer_byte_rate", "consumer_byte_rate"
	controllerMutationRate               = "controller_mutation_rate"
)

// alterClientQuotas changes each entity independently. validate_only makes the same checks, except the limit on the number of quotas.
func (b *Broker) alterClientQuotas(ctx context.Context, c *call, r *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse {
	response := kmsg.NewPtrAlterClientQuotasResponse()
	twice := repeated(r.Entries, func(e *kmsg.AlterClientQuotasRequestEntry) ops.QuotaEntity {
		entity, _ := quotaEntity(e.Entity)
		return entity
	})
	for i := range r.Entries {
		change, v := quotaChange(&r.Entries[i])
		switch {
		case !c.mayCluster():
			v = itemStatus{clusterDenied, c.denialMessage()}
		case v.code != 0:
		case twice[change.Entity]:
			v = errorStatus(kerr.InvalidRequest, "duplicate entity in the request")
		default:
			v = b.alterQuota(ctx, change, r.ValidateOnly)
		}
		if !r.ValidateOnly {
			c.audit(v.code, ops.ResourceCluster, ops.ClusterName, "quota %+v", *change)
		}
		entry := kmsg.AlterClientQuotasResponseEntry{ErrorCode: v.code, ErrorMessage: v.message}
		for _, e := range r.Entries[i].Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		response.Entries = append(response.Entries, entry)
	}
	return response
}

func (b *Broker) alterQuota(ctx context.Context, change *ops.AlterQuotaRequest, validateOnly bool) itemStatus {
	if validateOnly {
		return itemStatus{}
	}
	switch result, err := b.plane.AlterQuota(ctx, change); {
	case err != nil:
		return planeErrorStatus(err)
	case result.Error != ops.None:
		return itemStatus{errcode.Of(result.Error), &result.Message}
	}
	return itemStatus{}
}

// quotaChange never returns nil.
func quotaChange(r *kmsg.AlterClientQuotasRequestEntry) (change *ops.AlterQuotaRequest, v itemStatus) {
	change = &ops.AlterQuotaRequest{}
	if change.Entity, v = quotaEntity(r.Entity); v.code != 0 {
		return change, v
	}
	rates := map[string]*int64{producerByteRate: &change.ProducerByteRate, consumerByteRate: &change.ConsumerByteRate}
	twice := repeated(r.Ops, func(op *kmsg.AlterClientQuotasRequestEntryOp) string { return op.Key })
	for _, op := range r.Ops {
		switch rate := rates[op.Key]; {
		case twice[op.Key]:
			return change, errorStatus(kerr.InvalidRequest, "duplicate quota key "+op.Key)
		case op.Key == controllerMutationRate && op.Remove:
			change.ControllerMutationRate = mutationrate.Remove
		case op.Key == controllerMutationRate:
			if change.ControllerMutationRate = mutationrate.Format(op.Value); change.ControllerMutationRate == "" {
				return change, errorStatus(kerr.InvalidRequest, op.Key+" must be "+mutationrate.Rule)
			}
		case rate == nil && op.Remove: // it is not set
		case rate == nil:
			return change, errorStatus(kerr.InvalidRequest, fmt.Sprintf("the supported quotas are %s, %s and %s, not %s",
				producerByteRate, consumerByteRate, controllerMutationRate, op.Key))
		case op.Remove:
			*rate = ops.RemoveQuota
		case op.Value < 1 || op.Value > math.MaxInt64 || op.Value != math.Trunc(op.Value):
			return change, errorStatus(kerr.InvalidRequest, op.Key+" must be a whole number greater than 0")
		case op.Value == math.MaxInt64: // which a float rounds up
			*rate = math.MaxInt64
		default:
			*rate = int64(op.Value)
		}
	}
	return change, validationStatus(change, kerr.InvalidRequest)
}

// quotaEntity parses an entity, in which a null name means the default. It returns the zero entity with an error.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (e ops.QuotaEntity, _ itemStatus) {
	for _, part := range parts {
		name := &e.User
		isDefault := &e.DefaultUser
		if part.Type == entityClientID {
			name = &e.ClientID
			isDefault = &e.DefaultClientID
		}
		switch {
		case part.Type != entityUser && part.Type != entityClientID:
			return ops.QuotaEntity{},
				errorStatus(kerr.InvalidRequest, "quotas apply to the entity types user and client-id, not "+part.Type)
		case *name != "" || *isDefault:
			return ops.QuotaEntity{}, errorStatus(kerr.InvalidRequest, "duplicate entity type "+part.Type)
		case part.Name != nil && *part.Name == "":
			return ops.QuotaEntity{}, errorStatus(kerr.InvalidRequest, "the name of a "+part.Type+" must not be empty")
		}
		*name = text(part.Name)
		*isDefault = part.Name == nil
	}
	return e, itemStatus{}
}

type (
	quotaEntry  = kmsg.DescribeClientQuotasResponseEntry
	quotaPart   = kmsg.DescribeClientQuotasResponseEntryEntity
	quotaFilter = kmsg.DescribeClientQuotasRequestComponent
)

// describeClientQuotas lists the quotas that match a filter.
func (b *Broker) describeClientQuotas(
	ctx context.Context, c *call, r *kmsg.DescribeClientQuotasRequest,
) *kmsg.DescribeClientQuotasResponse {
	reject := func(v itemStatus) *kmsg.DescribeClientQuotasResponse {
		return &kmsg.DescribeClientQuotasResponse{ErrorCode: v.code, ErrorMessage: v.message}
	}
	if !c.mayCluster() {
		return reject(itemStatus{clusterDenied, c.denialMessage()})
	}
	if v := checkQuotaFilters(r.Components); v.code != 0 {
		return reject(v)
	}
	response := &kmsg.DescribeClientQuotasResponse{Entries: []quotaEntry{}} // the Java client rejects null
	listed, err := b.plane.ListQuotas(ctx, &ops.ListQuotasRequest{})
	if err != nil {
		return reject(planeErrorStatus(err))
	}
	for _, q := range listed.Quotas {
		if entry := describeQuota(q); matchesQuota(entry.Entity, r) {
			c.reserve(ctx, 2, 2*(len(q.Entity.User)+len(q.Entity.ClientID)))
			response.Entries = append(response.Entries, entry)
		}
	}
	return response
}

func checkQuotaFilters(filters []quotaFilter) itemStatus {
	twice := repeated(filters, func(f *quotaFilter) string { return f.EntityType })
	for _, f := range filters {
		switch {
		case f.EntityType == "" || twice[f.EntityType]:
			return errorStatus(kerr.InvalidRequest, "each filter must have a different entity type")
		case f.EntityType != entityUser && f.EntityType != entityClientID && f.EntityType != entityIP:
			return errorStatus(kerr.UnsupportedVersion, "unsupported entity type "+f.EntityType)
		case f.MatchType < kmsg.QuotasMatchTypeExact || f.MatchType > kmsg.QuotasMatchTypeAny:
			return errorStatus(kerr.InvalidRequest, "unknown match type")
		case (f.MatchType == kmsg.QuotasMatchTypeExact) != (f.Match != nil):
			return errorStatus(kerr.InvalidRequest, "an exact match requires a name, and no other match takes one")
		case f.EntityType == entityIP && len(filters) > 1:
			return errorStatus(kerr.InvalidRequest, "a filter for ip cannot be combined with others")
		}
	}
	return itemStatus{}
}

func describeQuota(q ops.Quota) (entry quotaEntry) {
	addPart := func(kind, name string, isDefault bool) {
		if isDefault {
			entry.Entity = append(entry.Entity, quotaPart{Type: kind})
		} else if name != "" {
			entry.Entity = append(entry.Entity, quotaPart{Type: kind, Name: &name})
		}
	}
	addRate := func(key string, rate float64) {
		if rate > 0 {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: rate})
		}
	}
	addPart(entityUser, q.Entity.User, q.Entity.DefaultUser)
	addPart(entityClientID, q.Entity.ClientID, q.Entity.DefaultClientID)
	addRate(producerByteRate, float64(q.ProducerByteRate))
	addRate(consumerByteRate, float64(q.ConsumerByteRate))
	addRate(controllerMutationRate, mutationrate.Parse(q.ControllerMutationRate))
	return entry
}

// matchesQuota reports whether an entity matches every filter and, with strict, has no other part.
func matchesQuota(entity []quotaPart, r *kmsg.DescribeClientQuotasRequest) bool {
	for _, f := range r.Components {
		if !slices.ContainsFunc(entity, func(p quotaPart) bool {
			same := (p.Name == nil) == (f.Match == nil) && text(p.Name) == text(f.Match)
			return p.Type == f.EntityType && (same || f.MatchType == kmsg.QuotasMatchTypeAny)
		}) {
			return false
		}
	}
	return !r.Strict || len(entity) == len(r.Components)
}
