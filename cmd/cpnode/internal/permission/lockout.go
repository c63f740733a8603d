package permission

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// LimitedCaller is the caller if its permissions come from ACLs, and zero otherwise.
func LimitedCaller(ctx context.Context, s *connection.Session) Caller {
	caller := CallerOf(ctx, s)
	if caller.User != "" && acladmin.IsAdministrator(ctx, s.Client, caller.User) {
		return Caller{}
	}
	return caller
}

// WarnIfOwnPermission precedes the deletion of ACLs with the permission Allow, or the creation of those with Deny.
func WarnIfOwnPermission(ctx context.Context, s *connection.Session, acls []ops.ACL, permission string) {
	acls = slices.DeleteFunc(slices.Clone(acls), func(acl ops.ACL) bool {
		return !acladmin.GovernsACLs(acl) || acl.Permission != permission
	})
	if len(acls) == 0 {
		return
	}
	caller := LimitedCaller(ctx, s)
	applies := func(acl ops.ACL) bool { return caller.IsNamedBy(acl) || acl.Principal == PrincipalOf(ops.Wildcard) }
	if caller.User != "" && slices.ContainsFunc(acls, applies) {
		output.Warn(s.Cmd, acladmin.LockoutWarning("this command", caller.User))
	}
}
