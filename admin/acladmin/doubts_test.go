package acladmin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestAnACLMayNameTheTableOfAnEarlierTopic(t *testing.T) {
	checkDenial := func(name string) ([]string, error) {
		acl := ops.ACL{
			ResourceType: ops.ResourceTopic, ResourceName: name, PatternType: ops.PatternLiteral, Principal: "User:ada", Permission: ops.Deny,
		}
		return CheckPatterns([]ops.ACL{acl}, func(ops.ACL) bool { return true })
	}
	table := ops.TableInfo{TableID: store.TableID{7, 7}, Superseded: true}
	warnings, err := checkDenial(table.ResourceName())
	require.NoError(t, err)
	require.Empty(t, warnings)

	_, err = checkDenial("@orders_old")
	require.ErrorContains(t, err, "matches no topic")
}
