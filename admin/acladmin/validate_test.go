package acladmin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestValidateNamesTheFieldWithoutItsPath(t *testing.T) {
	valid := ops.ACL{
		ResourceType: ops.ResourceTopic, ResourceName: "orders", PatternType: "LITERAL",
		Principal: "User:shop", Host: ops.Wildcard, Operation: "READ", Permission: ops.Allow,
	}
	require.NoError(t, Validate([]ops.ACL{valid}, "user"))
	for want, change := range map[string]func(*ops.ACL){
		"^host: must be an IP address": func(a *ops.ACL) { a.Host = "shop" },
		"^user: groups have no":        func(a *ops.ACL) { a.Principal = "Group:*" },
		"^resource: ":                  func(a *ops.ACL) { a.ResourceName = strings.Repeat("a", 2000) },
	} {
		invalid := valid
		change(&invalid)
		require.Regexp(t, want, Validate([]ops.ACL{valid, invalid}, "user"))
	}
}
