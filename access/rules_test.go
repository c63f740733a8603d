package access

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestADecisionReadsOnlyTheACLsThatCoverTheName(t *testing.T) {
	t.Parallel()
	snapshot := new(Snapshot)
	add := func(pattern, name string) {
		snapshot.ACLs = append(snapshot.ACLs, store.ACL{
			Principal: "User:ada", ResourceType: ops.ResourceTopic, PatternType: pattern, ResourceName: name, Host: ops.Wildcard,
		})
	}
	for i := range 1000 {
		add(ops.PatternPrefixed, fmt.Sprint("team", i))
	}
	add(ops.PatternLiteral, "team12")
	add(ops.PatternLiteral, ops.Wildcard)
	add(ops.PatternPrefixed, ops.Wildcard) // it covers only the names that begin with an asterisk
	var read []string
	for list := range newRules(snapshot).acls[subject{name: "ada", resourceType: ops.ResourceTopic}].covering("team12") {
		for _, acl := range list {
			read = append(read, acl.PatternType+" "+acl.ResourceName)
		}
	}
	require.ElementsMatch(t, []string{"LITERAL team12", "LITERAL *", "PREFIXED team1", "PREFIXED team12"}, read)
}
