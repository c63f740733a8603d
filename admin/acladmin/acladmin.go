// Package acladmin finds ACLs that do not mean what they seem to, or that would lock out the caller or a broker. The command line and
// the web UI share it, so that both give the same warnings.
package acladmin

import (
	"context"
	"fmt"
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

// GovernsACLs reports whether an ACL allows or denies the permission to change ACLs.
func GovernsACLs(acl ops.ACL) bool {
	operation := access.Operation(acl.Operation)
	return acl.ResourceType == ops.ResourceCluster && (operation == access.Alter || operation == access.All)
}

// IsAdministrator reports whether a principal is a user with the role admin. It is false if the users cannot be listed.
func IsAdministrator(ctx context.Context, plane Plane, principal string) bool {
	all, err := plane.ListUsers(ctx, &ops.ListUsersRequest{})
	return err == nil && slices.ContainsFunc(all.Users, func(u ops.UserInfo) bool {
		return u.Role == ops.RoleAdmin && PrincipalOf(u.Name) == principal
	})
}

// LockoutWarning completes a sentence about a login that is about to lose the permission to change ACLs.
func LockoutWarning(subject, principal string) string {
	return fmt.Sprintf("%s is logged in as %s, which may lose alter on the cluster and then cannot undo this", subject, principal)
}

// AccessIsOff describes a cluster without access control.
const AccessIsOff = "access is off: on loopback and with --insecure, unauthenticated clients have full access"

// AccessOffWarnings warns of denials in a cluster without access control. It returns none if it cannot find out.
func AccessOffWarnings(ctx context.Context, plane Plane, acls []ops.ACL) []string {
	if !slices.ContainsFunc(acls, func(acl ops.ACL) bool { return acl.Permission == ops.Deny }) {
		return nil
	}
	if status, err := plane.AccessStatus(ctx, &api.AccessStatusRequest{}); err != nil || status.On {
		return nil
	}
	return []string{AccessIsOff + ", whatever an ACL denies; run `cpnode access on`"}
}
