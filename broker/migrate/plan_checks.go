package migrate

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// checkOldClients says how to find the clients that could not move, unless the source is known to reject them too. Kafka's protocol
// does not list them.
func checkOldClients(ctx context.Context, s *selection) []string {
	if serves, err := s.ServesOldClients(ctx); err == nil && !serves {
		return nil
	}
	return []string{"clients older than Kafka 0.11's protocol fail here, and the source may have some: on each of its brokers, " +
		"the metric kafka.network:type=RequestMetrics,name=RequestsPerSec must count no Produce below version 3, " +
		"and no Fetch below version 4"}
}

// checkAllowEveryone warns if clients of the source may have permissions that no ACL shows.
func checkAllowEveryone(ctx context.Context, plan *api.PlanMigrationResponse, s *selection) {
	const effect = "clients may use any resource that has no ACL there; with access control on, cpnode denies that, so add ACLs for " +
		"those clients before they move"
	switch setting, err := s.ReadAllowEveryone(ctx); {
	case err != nil:
		plan.Unknown = append(plan.Unknown,
			fmt.Sprintf("whether the source has %s, which is the default of Amazon MSK: %v", admin.AllowEveryoneKey, err))
	case setting == admin.AllowEveryoneOn:
		plan.Checks = append(plan.Checks, "the source has "+admin.AllowEveryoneKey+"=true, so "+effect)
	case setting == admin.AllowEveryoneHidden:
		plan.Checks = append(plan.Checks, "the source sets "+admin.AllowEveryoneKey+", and does not reveal the value; "+
			"if it is true, as is the default of Amazon MSK, "+effect)
	}
}

// checkSchemaValidation returns one problem for all topics whose records would be rejected after the switch, or none.
func (c *Controller) checkSchemaValidation(ctx context.Context, s *selection) ([]string, error) {
	validated := filter(s.names, func(name string) bool {
		config := configOfCopy(s.Topics[name].Config, &ops.TopicInfo{}).values()
		return topicconfig.KeySchema.Enable.Of(config) || topicconfig.ValueSchema.Enable.Of(config)
	})
	if len(validated) == 0 || s.has(schemasTopic) {
		return nil, nil
	}
	here, err := c.find(ctx, []string{schemasTopic})
	if err != nil || here[schemasTopic] != nil {
		return nil, err
	}
	return []string{"this cluster's registry has no schemas, so schema validation would reject all records after the switch: migrate " +
		schemasTopic + " too, or turn the validation off at the source, on " + enumerate(validated, ", ")}, nil
}
