// Package groupadmin checks a group's config against the rules of the state machine, for the command line, the web UI and migrations.
package groupadmin

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/ops"
)

// Keys are the keys of a group's config.
var Keys = []string{
	ops.GroupAssignmentInterval, ops.GroupHeartbeatInterval, ops.GroupSessionTimeout,
	ops.ShareDeadLetterCopy, ops.ShareDeadLetterTopic,
	ops.ShareAssignmentInterval, ops.ShareAutoOffsetReset, ops.ShareDeliveryLimit, ops.ShareHeartbeatInterval, ops.ShareIsolationLevel,
	ops.ShareMaxLocks, ops.ShareLockDuration, ops.ShareRenew, ops.ShareSessionTimeout,
	ops.StreamsAcceptableRecoveryLag, ops.StreamsAssignmentInterval, ops.StreamsAssignor, ops.StreamsAssignorOffload,
	ops.StreamsHeartbeatInterval, ops.StreamsInitialRebalanceDelay, ops.StreamsRackAwareTags, ops.StreamsSessionTimeout,
	ops.StreamsStandbyReplicas, ops.StreamsTaskOffsetInterval, ops.StreamsWarmupReplicas,
}

// Validate rejects unknown keys and malformed values. It does not check bounds, which depend on the brokers' configuration.
func Validate(group string, set map[string]string, unset []string) error {
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(set)), unset) {
		if !slices.Contains(Keys, key) {
			return fmt.Errorf("unknown key %.100q%s; `cpnode group config GROUP --all` lists the keys", key, spelling.Suggest(key, Keys))
		}
	}
	for _, key := range unset {
		if _, isSet := set[key]; isSet {
			return fmt.Errorf("%s is both set and unset", key)
		}
	}
	request := &ops.PutGroupConfigRequest{GroupID: group, Config: set, Unset: unset}
	err := request.Validate(ops.DefaultLimits())
	if invalid, ok := errors.AsType[*ops.Error](err); ok { // its code is noise for an error that no server has sent
		return errors.New(invalid.Message)
	}
	return err
}
