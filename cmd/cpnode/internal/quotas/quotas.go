// Package quotas names, shows and changes client quotas, for the commands quota, apply and migrate.
package quotas

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
	"github.com/cpnode/cpnode/ops"
)

// WarnOfClientIDPattern reports a quota whose client id seems to stand for several.
func WarnOfClientIDPattern(cmd *cobra.Command, id string) {
	if id != ops.Wildcard && strings.ContainsAny(id, "*,") {
		output.Warn(cmd, fmt.Sprintf("the quota applies only to the exact client id %q: quotas have no prefixes or lists", id))
	}
}

// EntityParts has * for a default, and is empty for the part that an entity lacks.
func EntityParts(e ops.QuotaEntity) (user, clientID string) {
	user, clientID = e.User, e.ClientID
	if e.DefaultUser {
		user = ops.Wildcard
	}
	if e.DefaultClientID {
		clientID = ops.Wildcard
	}
	return user, clientID
}

// EntityName shows an entity, such as user=shop client_id=*.
func EntityName(e ops.QuotaEntity) string {
	var parts []string
	user, clientID := EntityParts(e)
	if user != "" {
		parts = append(parts, "user="+user)
	}
	if clientID != "" {
		parts = append(parts, "client_id="+clientID)
	}
	return strings.Join(parts, " ")
}

// RateOrNone shows bytes per second, or none for 0.
func RateOrNone(rate int64) string {
	if rate == 0 {
		return "none"
	}
	return output.Size(rate) + "/s"
}

// MutationRateOrNone shows a controller mutation rate, or none if it is empty.
func MutationRateOrNone(rate string) string {
	if rate == "" {
		return "none"
	}
	return rate + "/s"
}

// Rates shows the limits of a quota in one line.
func Rates(q ops.Quota) string {
	rates := fmt.Sprintf("produce %s, consume %s", RateOrNone(q.ProducerByteRate), RateOrNone(q.ConsumerByteRate))
	if q.ControllerMutationRate != "" {
		rates += ", mutations " + MutationRateOrNone(q.ControllerMutationRate)
	}
	return rates
}

// Removal is the request that removes all limits of a quota.
func Removal(q ops.Quota) ops.AlterQuotaRequest {
	return ops.AlterQuotaRequest{
		Entity: q.Entity, ProducerByteRate: ops.RemoveQuota, ConsumerByteRate: ops.RemoveQuota, ControllerMutationRate: mutationrate.Remove,
	}
}

// Alter sends a request, and returns the error of the call or else that of its response.
func Alter(ctx context.Context, client *api.Client, r *ops.AlterQuotaRequest) error {
	response, err := client.AlterQuota(ctx, r)
	if err == nil && response.Error != ops.None {
		return errors.New(response.Message)
	}
	return err
}
