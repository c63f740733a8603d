package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func aclCommand() *cobra.Command {
	return family("acl", "Manage user permissions with Kafka ACLs", aclAddCommand(), aclListCommand(), aclDeleteCommand())
}

func aclAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "add USER",
		Short: "Add ACLs that allow or deny operations for a user",
		Long: `Adds an ACL for each operation on each resource. USER is a user name, a certificate
subject, * for all users, or Group:NAME for the OAuth tokens that name that group. A
resource name that ends in * is a prefix; there are no other patterns. Deny takes
precedence over allow. kafka-acls manages the same ACLs, except those of the schema
registry's subjects.`,
		Example: `  cpnode acl add shop --allow write --topic orders
  cpnode acl add billing --allow read --topic 'orders*' --group billing
  cpnode acl add billing --allow alter-configs --group billing
  cpnode acl add shop --allow write --subject 'orders-com.shop.*'
  cpnode acl add Group:analysts --allow read --topic orders
  cpnode acl add prometheus --allow describe --cluster`,
	}
	f := addClientFlags(c)
	said := addACLFlags(c, f)
	return f.command(c, func(ctx context.Context, s *session, args []string) error {
		acls, err := said.whole(args[0])
		if err != nil {
			return err
		}
		if err := s.checkPatterns(acls, func(ops.ACL) bool { return true }); err != nil {
			return err
		}
		if s.cmd.Flags().Changed("host") && said.host == "" {
			warn(s.cmd, "--host is empty, so the ACLs apply to all hosts")
		}
		s.warnIfOwnPermission(ctx, acls, ops.Deny)
		s.warnOfGroupDenials(ctx, acls)
		answer, err := s.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: acls})
		if err != nil {
			return err
		}
		if answer.Created > 0 {
			s.warnOfUnknownPrincipals(ctx, acls, nil)
			s.warnOfDeniedAdministrators(ctx, acls, nil)
		}
		if answer.Error == ops.None && slices.ContainsFunc(acls, func(acl ops.ACL) bool { return acl.Permission == ops.Deny }) {
			warnIfAccessIsOff(ctx, s)
		}
		return s.printChange(answer, fmt.Sprintf("ACLs added: %d, already present: %d", answer.Created, int64(len(acls))-answer.Created))
	})
}

// warnIfAccessIsOff is silent if it cannot find out: the ACLs are added either way.
func warnIfAccessIsOff(ctx context.Context, s *session) {
	if status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{}); err == nil && !status.On {
		warn(s.cmd, accessIs[false]+", whatever an ACL denies; run `"+program+" access on`")
	}
}

func aclListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "list [USER]",
		Short:   "List ACLs",
		Long:    "Lists ACLs. With --topic or --group, lists all that apply to it, including prefixed ones.",
		Example: "  cpnode acl list shop\n  cpnode acl list --topic orders",
	}
	f := addClientFlags(c)
	said := addACLFlags(c, f)
	return f.command(c, func(ctx context.Context, s *session, args []string) error {
		filters, err := said.filters(strings.Join(args, ""))
		if err != nil {
			return err
		}
		for i := range filters {
			filters[i].PatternType = ops.PatternMatch
		}
		acls, err := findACLs(ctx, s.Client, filters)
		return s.report(&ops.DescribeAclsResponse{ACLs: acls}, err, func(p *printer) { printACLs(p, acls) })
	})
}

func aclDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "delete USER",
		Aliases: []string{"remove"},
		Short:   "Delete ACLs of a user",
		Long:    "Deletes the ACLs that acl add creates from the same arguments. An omitted flag\nmatches any value.",
		Example: "  cpnode acl delete shop --allow write --topic orders\n  cpnode acl delete shop",
	}
	f := addClientFlags(c)
	said := addACLFlags(c, f)
	yes := addYesFlag(c)
	return f.command(c, func(ctx context.Context, s *session, args []string) error {
		if err := said.checkNotWidened(s.cmd.Flags()); err != nil {
			return err
		}
		filters, err := said.filters(principalOf(args[0]))
		if err != nil {
			return err
		}
		acls, err := findACLs(ctx, s.Client, filters)
		if err != nil || len(acls) == 0 {
			return cmp.Or(err, errors.New("no matching ACL; see "+program+" acl list"))
		}
		printACLs(&printer{w: s.cmd.ErrOrStderr()}, acls)
		if slices.ContainsFunc(acls, neededByBrokers) {
			warnIfBrokerLogin(ctx, s, args[0])
		}
		s.warnIfOwnPermission(ctx, acls, ops.Allow)
		if err := confirmed(s.cmd, *yes, "Delete these ACLs?"); err != nil {
			return err
		}
		answer, err := deleteACLs(ctx, s.Client, acls)
		if err != nil {
			return err
		}
		return s.printChange(answer, fmt.Sprintf("ACLs deleted: %d", answer.Deleted))
	})
}

// findACLs are those that any of the filters finds, which all have one principal.
func findACLs(ctx context.Context, client *api.Client, filters []ops.DescribeAclsRequest) ([]ops.ACL, error) {
	found, err := client.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: filters[0].Principal})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(found.ACLs, func(acl ops.ACL) bool {
		return !slices.ContainsFunc(filters, func(f ops.DescribeAclsRequest) bool { return f.Matches(acl) })
	}), nil
}

// deleteACLs takes any number. Denials go last, so that nobody gains a right on the way.
func deleteACLs(ctx context.Context, client *api.Client, acls []ops.ACL) (*ops.DeleteAclsResponse, error) {
	slices.SortStableFunc(acls, func(a, b ops.ACL) int { return cmp.Compare(a.Permission, b.Permission) })
	total := &ops.DeleteAclsResponse{}
	for some := range slices.Chunk(acls, ops.ACLsPerRequest) {
		answer, err := client.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: some})
		if err != nil && total.Deleted > 0 {
			return nil, unfinishedError{fmt.Errorf("after %d of %d ACLs: %w", total.Deleted, len(acls), err)}
		}
		if err != nil {
			return nil, err
		}
		total.AccessChange, total.Deleted = answer.AccessChange, total.Deleted+answer.Deleted
	}
	return total, nil
}

func printACLs(p *printer, acls []ops.ACL) {
	for _, a := range acls {
		resource := strings.ToLower(a.ResourceType)
		if a.ResourceType != ops.ResourceCluster {
			resource += " " + a.ResourceName
		}
		if a.PatternType == ops.PatternPrefixed {
			resource += "*"
		}
		p.row(shortPrincipal(a.Principal), resource, strings.ToLower(a.Permission+" "+a.Operation), a.Host)
	}
	slices.SortFunc(p.rows, slices.Compare)
	p.tableOr("no ACLs; add one with "+program+" acl add", "USER", "RESOURCE", "PERMISSION", "HOST")
}
