package planner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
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
	planner := permission.ACLPlanner(p.Session)
	change, err := planner.Plan(ctx, acladmin.Request{
		Present: have.ACLs, Add: declared, Remove: p.prunedACLs(have.ACLs, declared),
		NewRoles: p.declaredRoles(), EnablesAccess: p.want.RequireLogin,
	})
	if err != nil {
		return err
	}
	remedy.Warn(p.Cmd, change.Warnings)
	var lines []plannedChange
	for i, acl := range change.Add {
		lines = append(lines, plannedChange{actionCreate, "acl", acl.Principal, aclDetails(acl), func() bool { return i < change.Added }})
	}
	for i, acl := range change.Remove {
		lines = append(lines, plannedChange{actionDelete, "acl", acl.Principal, aclDetails(acl), func() bool { return i < change.Removed }})
	}
	p.addBatch(lines, func() error { return planner.Apply(ctx, change) })
	return nil
}

// prunedACLs returns the undeclared ACLs that the plan deletes, and records those that it keeps.
func (p *plan) prunedACLs(have, declared []ops.ACL) (pruned []ops.ACL) {
	for _, acl := range acladmin.Without(have, declared) {
		switch name := acl.Principal + " " + aclDetails(acl)[0]; {
		case p.prunes("acls") && p.keepsForBrokers(acl, have, declared):
			p.keep("acl", name, brokerLoginReason)
		case p.prunes("acls") && p.keepsForCaller(acl, declared):
			p.keep("acl", name, ownLoginReason)
		case p.prunes("acls") && p.keepsForCallersGroup(acl, have, declared):
			p.keep("acl", name, ownGroupReason)
		case p.prunes("acls") || acl.Permission == ops.Allow && slices.Contains(p.deletedUsers, acl.Principal):
			pruned = append(pruned, acl)
		}
	}
	return pruned
}

func aclDetails(a ops.ACL) []string {
	text := strings.ToLower(fmt.Sprintf("%s %s on %s ", a.Permission, a.Operation, a.ResourceType)) + acladmin.Pattern(a)
	if a.Host != ops.Wildcard {
		text += " from " + a.Host
	}
	return []string{text}
}
