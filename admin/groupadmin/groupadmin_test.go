package groupadmin

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// A key that is missing from Keys would not be copied by a migration.
func TestKeysAreThoseOfTheStateMachine(t *testing.T) {
	request := &ops.PutGroupConfigRequest{GroupID: "g", Unset: []string{"unknown"}}
	_, known, _ := strings.Cut(request.Validate(ops.DefaultLimits()).Error(), "the keys are ")
	require.ElementsMatch(t, strings.Split(known, ", "), Keys)
	require.Subset(t, Keys, slices.Collect(maps.Keys(groupconfig.UndescribedDefaults)))
	require.Equal(t, ops.ShareDeadLetterTopic, groupconfig.DeadLetterTopic)
	require.Equal(t, ops.StreamsSessionTimeout, groupconfig.StreamsSessionTimeout)
}
