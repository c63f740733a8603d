package accesscontrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/ops"
)

// ACLCommand returns `cpnode acl`.
func ACLCommand() *cobra.Command {
	return cli.Family("acl", "Manage user permissions with Kafka ACLs", aclAddCommand(), aclListCommand(), aclDeleteCommand())
}

func aclAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "add USER",
		Short: "Add ACLs that allow or deny operations for a user",
		Long: `Adds an ACL for each operation on each resource. USER is a user name, a certificate
subject, * for all users, or Group:NAME for OAuth tokens that list that group. A
resource name that ends in * is a prefix; there are no other patterns. Deny takes
precedence over allow. kafka-acls manages the same ACLs, except ACLs on schema
registry subjects.`,
		Example: `  cpnode acl add shop --allow write --topic orders
  cpnode acl add billing --allow read --topic 'orders*' --group billing
  cpnode acl add billing --allow alter-configs --group billing
  cpnode acl add shop --allow write --subject 'orders-com.shop.*'
  cpnode acl add Group:analysts --allow read --topic orders
  cpnode acl add prometheus --allow describe --cluster`,
	}
	f := connection.AddFlags(c)
	said := addACLFlags(c, f)
	return f.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		acls, err := said.Whole(args[0])
		if err != nil {
			return err
		}
		if s.Cmd.Flags().Changed("host") && said.Host == "" {
			output.Warn(s.Cmd, "--host is empty, so the ACLs apply to all hosts")
		}
		return addACLs(ctx, s, acls)
	})
}

// addACLs takes the ACLs of one principal.
func addACLs(ctx context.Context, s *connection.Session, acls []ops.ACL) error {
	if err := acladmin.Validate(acls, "USER"); err != nil {
		return err
	}
	request := acladmin.Request{Add: acls, SendsPresent: true}
	switch present, err := s.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: acls[0].Principal}); {
	case err == nil:
		request.Present = present.ACLs
	case !ops.HasCode(err, ops.Unauthorized): // the denial of the change itself reports the permission that the user needs
		return err
	}
	planner := permission.ACLPlanner(s)
	change, err := planner.Plan(ctx, request)
	if err != nil {
		return err
	}
	remedy.Warn(s.Cmd, change.Warnings)
	if err := applyACLs(ctx, planner, change); err != nil {
		return err
	}
	response := &ops.CreateAclsResponse{AccessChange: change.Result, Created: change.Created}
	return printChange(s, response, fmt.Sprintf("ACLs added: %d, already present: %d", change.Created, int64(len(acls))-change.Created))
}

func applyACLs(ctx context.Context, planner *acladmin.Planner, change *acladmin.Change) error {
	err := planner.Apply(ctx, change)
	if done := change.Added + change.Removed; err != nil && done > 0 {
		return guard.Unfinished(fmt.Errorf("after %d of %d ACLs: %w", done, len(change.Add)+len(change.Remove), err))
	}
	return err
}

func aclListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list [USER]",
		Short: "List ACLs",
		Long: "Lists ACLs. With --topic or --group, lists all ACLs that apply to that resource,\n" +
			"including prefixed ACLs.",
		Example: "  cpnode acl list shop\n  cpnode acl list --topic orders",
	}
	f := connection.AddFlags(c)
	said := addACLFlags(c, f)
	return f.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		filters, err := said.Filters(strings.Join(args, ""))
		if err != nil {
			return err
		}
		for i := range filters {
			filters[i].PatternType = ops.PatternMatch
		}
		acls, err := findACLs(ctx, s.Client, filters)
		return s.Report(&ops.DescribeAclsResponse{ACLs: acls}, err, func(p *output.Printer) { printACLs(p, acls) })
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
	f := connection.AddFlags(c)
	said := addACLFlags(c, f)
	yes := guard.AddYesFlag(c)
	return f.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		if err := said.CheckNotWidened(s.Cmd.Flags()); err != nil {
			return err
		}
		filters, err := said.Filters(permission.PrincipalOf(args[0]))
		if err != nil {
			return err
		}
		acls, err := findACLs(ctx, s.Client, filters)
		if err != nil || len(acls) == 0 {
			return cmp.Or(err, errors.New("no matching ACL; see "+cli.Program+" acl list"))
		}
		return deleteACLs(ctx, s, acls, *yes)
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

// deleteACLs takes ACLs that exist.
func deleteACLs(ctx context.Context, s *connection.Session, acls []ops.ACL, yes bool) error {
	planner := permission.ACLPlanner(s)
	change, err := planner.Plan(ctx, acladmin.Request{Present: acls, Remove: acls})
	if err != nil {
		return err
	}
	printACLs(&output.Printer{Out: s.Cmd.ErrOrStderr()}, change.Remove)
	remedy.Warn(s.Cmd, change.Warnings)
	if err := guard.Confirm(s.Cmd, yes, "Delete these ACLs?"); err != nil {
		return err
	}
	if err := applyACLs(ctx, planner, change); err != nil {
		return err
	}
	response := &ops.DeleteAclsResponse{AccessChange: change.Result, Deleted: change.Deleted}
	return printChange(s, response, fmt.Sprintf("ACLs deleted: %d", change.Deleted))
}

func printACLs(p *output.Printer, acls []ops.ACL) {
	for _, a := range acls {
		resource := strings.ToLower(a.ResourceType)
		if a.ResourceType != ops.ResourceCluster {
			resource += " " + a.ResourceName
		}
		if a.PatternType == ops.PatternPrefixed {
			resource += "*"
		}
		p.Row(permission.ShortPrincipal(a.Principal), resource, strings.ToLower(a.Permission+" "+a.Operation), a.Host)
	}
	slices.SortFunc(p.Rows, slices.Compare)
	p.TableOr("no ACLs; add one with "+cli.Program+" acl add", "USER", "RESOURCE", "PERMISSION", "HOST")
}

func addACLFlags(c *cobra.Command, client *connection.Flags) *permission.Flags {
	f := &permission.Flags{}
	c.Flags().StringSliceVar(&f.Allow, "allow", nil, "operations: "+permission.Spelled(acladmin.OperationsOn[""]))
	c.Flags().StringSliceVar(&f.Deny, "deny", nil, "operations to deny; same values as --allow")
	c.Flags().StringSliceVar(&f.Topics, "topic", nil, "topics: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.Groups, "group", nil, "consumer group: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.TransactionalIDs, "transactional-id", nil, "transactional `id`: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.Subjects, "subject", nil, "subject of the schema registry: NAME, PREFIX* or *")
	c.Flags().BoolVar(&f.Cluster, "cluster", false, "the cluster resource")
	c.Flags().StringVar(&f.Host, "host", "", "only for clients with this IP address or in this network")
	client.CompleteFlag(c, "topic", completion.LiveTopics)
	client.CompleteFlag(c, "group", completion.Groups)
	client.CompleteFlag(c, "transactional-id", completion.TransactionalIDs)
	return f
}
