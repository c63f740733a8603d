// Package acladmin plans and applies changes of ACLs. A plan warns of ACLs that do not mean what they seem to, or that would lock out
// the caller or a broker. The command line, `cpnode apply` and the web UI render the plan. See ../DESIGN.md.
package acladmin

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// Plane is the control plane, called with the permissions of the user who changes ACLs.
type Plane interface {
	AccessStatus(context.Context, *api.AccessStatusRequest, ...api.Option) (*api.AccessStatusResponse, error)
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
	CreateAcls(context.Context, *ops.CreateAclsRequest, ...api.Option) (*ops.CreateAclsResponse, error)
	DeleteAcls(context.Context, *ops.DeleteAclsRequest, ...api.Option) (*ops.DeleteAclsResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	ListUsers(context.Context, *ops.ListUsersRequest, ...api.Option) (*ops.ListUsersResponse, error)
}

// OperationsOn has the operations that apply to each type of resource. The empty type has all of them.
var OperationsOn = map[string][]access.Operation{
	"":                          append(slices.Clone(topicOperations), access.ClusterAction, access.IdempotentWrite),
	ops.ResourceTopic:           topicOperations,
	ops.ResourceGroup:           {access.All, access.Read, access.Describe, access.Delete, access.DescribeConfigs, access.AlterConfigs},
	ops.ResourceTransactionalID: {access.All, access.Write, access.Describe},
	ops.ResourceSubject:         {access.All, access.Write, access.Describe, access.Delete, access.AlterConfigs},
	ops.ResourceCluster: {access.All, access.Create, access.Alter, access.Describe,
		access.DescribeConfigs, access.AlterConfigs, access.ClusterAction, access.IdempotentWrite},
}

var topicOperations = []access.Operation{access.All, access.Read, access.Write, access.Create,
	access.Delete, access.Alter, access.Describe, access.DescribeConfigs, access.AlterConfigs}

// PrincipalOf takes NAME, User:NAME or Group:NAME.
func PrincipalOf(user string) string {
	if strings.HasPrefix(user, ops.GroupPrefix) {
		return user
	}
	return "User:" + strings.TrimPrefix(user, "User:")
}

// ParsePattern splits NAME, PREFIX* or * into an ACL's resource name and pattern type.
func ParsePattern(text string) (name, patternType string) {
	if prefix, ok := strings.CutSuffix(text, "*"); ok && prefix != "" {
		return prefix, ops.PatternPrefixed
	}
	return text, ops.PatternLiteral
}
