package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/topicname"
	"github.com/cpnode/cpnode/ops"
)

// checkSchemasTopic rejects a change that would make the schema registry read-only, and let retention delete its schemas.
func checkSchemasTopic(have *ops.TopicInfo, change ops.CreateTopic) error {
	_, setsPolicy := change.Config["cleanup.policy"]
	addsRetention := setsPolicy && ops.HasCleanupPolicy(change.Config, "delete") && !ops.HasCleanupPolicy(have.Config, "delete")
	if have.TopicName == topicname.Schemas && addsRetention {
		return fmt.Errorf("cleanup.policy: must stay compact: %s holds the schemas of the registry, and retention would delete them",
			topicname.Schemas)
	}
	return nil
}

// warnIfSchemasTopic precedes a deletion of a topic's records.
func warnIfSchemasTopic(cmd *cobra.Command, name string) {
	if name == topicname.Schemas {
		warn(cmd, fmt.Sprintf("topic %s holds the schemas of the registry, and records cannot be decoded without theirs; "+
			"`%s schema delete` deletes a subject", name, program))
	}
}
