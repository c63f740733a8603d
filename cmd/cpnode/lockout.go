package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

const noAdminLeft = "no administrator could log in afterwards"

func isUsableAdmin(u ops.UserInfo) bool {
	valid := func(t ops.TokenInfo) bool { return t.ExpiresAt > time.Now().UnixMilli() }
	return u.Role == ops.RoleAdmin && (len(u.Credentials) > 0 || slices.ContainsFunc(u.Tokens, valid))
}

// onlyAdmin returns the named user, if that is an administrator and no other can log in.
func onlyAdmin(ctx context.Context, s *session, name string) (_ ops.UserInfo, isOnly bool, _ error) {
	all, err := s.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return ops.UserInfo{}, false, err
	}
	i := slices.IndexFunc(all.Users, func(u ops.UserInfo) bool { return u.Name == name && u.Role == ops.RoleAdmin })
	if i < 0 || slices.ContainsFunc(all.Users, func(u ops.UserInfo) bool { return u.Name != name && isUsableAdmin(u) }) {
		return ops.UserInfo{}, false, nil
	}
	return all.Users[i], true, nil
}

// checkNotLastAdmin precedes the deletion or demotion of a user. It rejects only the last administrator's own command
// while access is on: any other caller still has the permission to undo it.
func checkNotLastAdmin(ctx context.Context, s *session, name string) error {
	_, isOnly, err := onlyAdmin(ctx, s, name)
	if err != nil || !isOnly {
		return err
	}
	if s.caller(ctx).User == principalOf(name) {
		status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{})
		if err != nil {
			return err
		}
		if status.On {
			return fmt.Errorf("%s: first add another with `%s user add NAME --admin`, or use --data-dir; %w",
				noAdminLeft, program, errUnchanged)
		}
	}
	warn(s.cmd, name+" is the last administrator: "+noAdminLeft)
	return nil
}

// warnIfLastAdminToken never rejects: a token that has leaked must be revoked.
func warnIfLastAdminToken(ctx context.Context, s *session, name, tokenID string) {
	u, isOnly, _ := onlyAdmin(ctx, s, name) // the revocation fails for the same reason
	if !isOnly || !isUsableAdmin(u) {
		return
	}
	u.Tokens = slices.DeleteFunc(u.Tokens, func(t ops.TokenInfo) bool { return t.TokenID == tokenID })
	if !isUsableAdmin(u) {
		warn(s.cmd, fmt.Sprintf("%s: %s has no password and no other token; --data-dir still works", noAdminLeft, name))
	}
}

// warnIfNoAdmin precedes access on.
func warnIfNoAdmin(ctx context.Context, s *session) {
	all, err := s.ListUsers(ctx, &ops.ListUsersRequest{})
	if err == nil && !slices.ContainsFunc(all.Users, isUsableAdmin) { // with an error, the change fails too
		warn(s.cmd, fmt.Sprintf("%s: `%s user add NAME --admin --data-dir DIR` adds one", noAdminLeft, program))
	}
}

// limitedCaller is the caller if its permissions come from ACLs, and zero otherwise.
func (s *session) limitedCaller(ctx context.Context) callerInfo {
	caller := s.caller(ctx)
	if caller.User == "" {
		return caller
	}
	all, err := s.ListUsers(ctx, &ops.ListUsersRequest{})
	isCallingAdmin := func(u ops.UserInfo) bool { return u.Role == ops.RoleAdmin && principalOf(u.Name) == caller.User }
	if err == nil && slices.ContainsFunc(all.Users, isCallingAdmin) {
		return callerInfo{}
	}
	return caller
}

// governsACLs reports whether an ACL allows or denies the permission to change ACLs.
func governsACLs(acl ops.ACL) bool {
	operation := access.Operation(acl.Operation)
	return acl.ResourceType == ops.ResourceCluster && (operation == access.Alter || operation == access.All)
}

// warnIfOwnPermission precedes the deletion of ACLs with the permission Allow, or the creation of those with Deny.
func (s *session) warnIfOwnPermission(ctx context.Context, acls []ops.ACL, permission string) {
	acls = slices.DeleteFunc(slices.Clone(acls), func(acl ops.ACL) bool { return !governsACLs(acl) || acl.Permission != permission })
	if len(acls) == 0 {
		return
	}
	caller := s.limitedCaller(ctx)
	applies := func(acl ops.ACL) bool { return caller.isNamedBy(acl) || acl.Principal == principalOf(ops.Wildcard) }
	if caller.User != "" && slices.ContainsFunc(acls, applies) {
		warn(s.cmd, fmt.Sprintf("this command is logged in as %s, which may lose alter on the cluster and then cannot undo this",
			caller.User))
	}
}
