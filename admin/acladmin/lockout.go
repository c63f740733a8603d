package acladmin

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/ops"
)

// Caller is the login of the user who changes ACLs. It is zero for an anonymous client, and for the owner of a data directory.
type Caller struct {
	// User is the principal.
	User string `json:"user"`
	// Groups has the groups of an OAuth token. While they are unknown, the denials of all groups apply to the token.
	Groups        []string `json:"groups"`
	GroupsUnknown bool     `json:"groups_unknown"`
}

// IsNamedBy reports whether an ACL is for the caller itself, or for one of its groups.
func (c *Caller) IsNamedBy(acl ops.ACL) bool {
	group, isGroup := strings.CutPrefix(acl.Principal, ops.GroupPrefix)
	if !isGroup {
		return acl.Principal == c.User
	}
	return slices.Contains(c.Groups, group) || (c.GroupsUnknown && acl.Permission == ops.Deny)
}

// MayChangeACLsBy reports whether an ACL for the caller or one of its groups allows changing ACLs.
func (c *Caller) MayChangeACLsBy(acl ops.ACL) bool {
	return c.IsNamedBy(acl) && acl.Permission == ops.Allow && governsACLs(acl)
}

// IsLimited reports whether the caller's permissions come from ACLs. It is true of an administrator if the users cannot be listed.
func (c *Caller) IsLimited(ctx context.Context, plane Plane) bool {
	if c.User == "" {
		return false
	}
	all, err := plane.ListUsers(ctx, &ops.ListUsersRequest{})
	isAdministrator := func(u ops.UserInfo) bool { return u.Role == ops.RoleAdmin && PrincipalOf(u.Name) == c.User }
	return err != nil || !slices.ContainsFunc(all.Users, isAdministrator)
}

// governsACLs reports whether an ACL allows or denies the permission to change ACLs.
func governsACLs(acl ops.ACL) bool {
	operation := access.Operation(acl.Operation)
	return acl.ResourceType == ops.ResourceCluster && (operation == access.Alter || operation == access.All)
}

// hidesACLs reports whether an ACL denies describing the cluster. An ACL is deleted only after it has been listed.
func hidesACLs(acl ops.ACL) bool {
	return acl.Permission == ops.Deny && acl.ResourceType == ops.ResourceCluster && access.Operation(acl.Operation) == access.Describe
}

// warnOfLockout warns if the change may cost the caller the permission to list or change ACLs: by a new denial, or by the removal of a
// grant that no requested ACL replaces.
func (p *Planner) warnOfLockout(ctx context.Context, c *Change, requested []ops.ACL) {
	grants := filter(c.Remove, func(acl ops.ACL) bool { return acl.Permission == ops.Allow && governsACLs(acl) })
	denials := filter(c.Add, func(acl ops.ACL) bool { return acl.Permission == ops.Deny && governsACLs(acl) })
	hiding := filter(c.Add, hidesACLs)
	if len(grants)+len(denials)+len(hiding) == 0 {
		return
	}
	caller := p.Caller(ctx)
	if slices.ContainsFunc(requested, caller.MayChangeACLsBy) {
		grants = nil
	}
	applies := func(acl ops.ACL) bool { return caller.IsNamedBy(acl) || acl.Principal == PrincipalOf(ops.Wildcard) }
	var lost string
	switch {
	case slices.ContainsFunc(slices.Concat(grants, denials), applies):
		lost = "alter"
	case slices.ContainsFunc(hiding, applies):
		lost = "describe"
	}
	if lost != "" && caller.IsLimited(ctx, p.Plane) {
		c.Warnf(review.Lockout, "you are logged in as %s, which may lose %s on the cluster and then cannot undo this", caller.User, lost)
	}
}

func filter(acls []ops.ACL, keep func(ops.ACL) bool) []ops.ACL {
	return slices.DeleteFunc(slices.Clone(acls), func(acl ops.ACL) bool { return !keep(acl) })
}
