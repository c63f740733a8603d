package planner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/ops"
)

func (p *plan) planACLs(ctx context.Context) error {
	if p.want.ACLs == nil && p.deletedUsers == nil {
		return nil
	}
	have, err := p.DescribeAcls(ctx, &ops.DescribeAclsRequest{})
	if err != nil {
		return err
	}
	var declared []ops.ACL
	for _, item := range p.want.ACLs {
		declared = append(declared, item.ACLs...)
	}
	missing, extra := diffACLs(declared, slices.Clone(have.ACLs))
	if err := permission.CheckPatterns(p.Session, declared, func(acl ops.ACL) bool { return slices.Contains(missing, acl) }); err != nil {
		return err
	}
	permission.WarnOfUnknownPrincipals(ctx, p.Session, missing, p.declaredUsers())
	permission.WarnOfDeniedAdministrators(ctx, p.Session, missing, p.declaredRoles())
	permission.WarnIfOwnPermission(ctx, p.Session, missing, ops.Deny)
	// Denials are the first to come and the last to go, so that no step allows what is denied both before and after.
	slices.SortStableFunc(missing, func(a, b ops.ACL) int { return cmp.Compare(b.Permission, a.Permission) })
	slices.SortStableFunc(extra, func(a, b ops.ACL) int { return cmp.Compare(a.Permission, b.Permission) })
	for _, acl := range missing {
		p.add(actionCreate, "acl", acl.Principal, aclDetails(acl), func() error {
			return accessError(p.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: []ops.ACL{acl}}))
		})
	}
	for _, acl := range extra {
		switch name := acl.Principal + " " + aclDetails(acl)[0]; {
		case p.prunes("acls") && p.keepsForBrokers(acl, have.ACLs, declared):
			p.keep("acl", name, brokerLoginReason)
		case p.prunes("acls") && p.keepsForCaller(acl, declared):
			p.keep("acl", name, ownLoginReason)
		case p.prunes("acls") && p.keepsForCallersGroup(acl, have.ACLs, declared):
			p.keep("acl", name, ownGroupReason)
		case p.prunes("acls") || acl.Permission == ops.Allow && slices.Contains(p.deletedUsers, acl.Principal):
			p.warnIfGroupOfBrokers(acl, declared)
			p.add(actionDelete, "acl", acl.Principal, aclDetails(acl), func() error {
				return accessError(p.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: []ops.ACL{acl}}))
			})
		}
	}
	return nil
}

func diffACLs(want, have []ops.ACL) (missing, extra []ops.ACL) {
	present, declared := map[ops.ACL]bool{}, map[ops.ACL]bool{}
	for _, acl := range have {
		present[acl] = true
	}
	for _, acl := range want {
		if !present[acl] && !declared[acl] {
			missing = append(missing, acl)
		}
		declared[acl] = true
	}
	return missing, slices.DeleteFunc(have, func(acl ops.ACL) bool { return declared[acl] })
}

func aclDetails(a ops.ACL) []string {
	text := strings.ToLower(fmt.Sprintf("%s %s on %s ", a.Permission, a.Operation, a.ResourceType)) + acladmin.Pattern(a)
	if a.Host != ops.Wildcard {
		text += " from " + a.Host
	}
	return []string{text}
}
