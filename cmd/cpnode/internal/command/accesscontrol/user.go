package accesscontrol

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/ops"
)

// UserCommand returns `cpnode user`.
func UserCommand() *cobra.Command {
	return cli.Family("user", "Manage users",
		userAddCommand(), userPasswordCommand(), userRoleCommand(), userListCommand(), userDeleteCommand())
}

func userAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user",
		Long: `Adds a user for Kafka clients, HTTP and the web UI. The password is read from a
prompt or from standard input; only the password's hash leaves this process. A new
user has no permissions until cpnode acl add grants some.

With --admin --data-dir, the command also resets the password of an existing user.`,
		Example: `  sudo cpnode user add ada --admin --data-dir /var/lib/cpnode
  cpnode user add shop --user ada < shop.password`,
	}
	admin := c.Flags().Bool("admin", false, "give the user all permissions")
	without := c.Flags().Bool("no-password", false, "no password: the user authenticates with tokens only")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		r := &ops.PutUserRequest{Name: args[0], MustBeNew: !*admin || s.Flags.Login.DataDir == ""}
		done := fmt.Sprintf("added user %s; grant permissions with %s acl add", r.Name, cli.Program)
		if *admin {
			r.Role, done = ops.RoleAdmin, r.Name+" is an administrator"
		}
		return putUser(ctx, s, r, !*without, done)
	})
}

func userPasswordCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "password NAME",
		Aliases: []string{"passwd"},
		Short:   "Change a user's password",
		Long: `Changes a password and ends the user's web UI sessions. Tokens and authenticated
Kafka connections stay valid; deleting the user invalidates both.

If the user has a file in the nodes' admin.passwords.dir or broker.passwords.dir, as
admin does, edit that file instead. The leader restores the file's password within seconds.`,
		Example: "  cpnode user password shop",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		return putUser(ctx, s, &ops.PutUserRequest{Name: args[0], MustExist: true}, true, "changed the password of "+args[0])
	})
}

func userRoleCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "role NAME admin|user", Short: "Grant or revoke the administrator role", Example: "  cpnode user role ada admin",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		r := &ops.PutUserRequest{Name: args[0], MustExist: true, Role: strings.ToLower(args[1])}
		if r.Role == ops.RoleUser {
			if err := checkNotLastAdmin(ctx, s, r.Name); err != nil {
				return err
			}
		}
		return putUser(ctx, s, r, false, fmt.Sprintf("%s has the role %s", r.Name, r.Role))
	})
}

func putUser(ctx context.Context, s *connection.Session, r *ops.PutUserRequest, withPassword bool, done string) error {
	if err := r.Validate(ops.DefaultLimits()); err != nil { // before somebody types a password twice
		return cli.Usage(err)
	}
	if withPassword {
		password, err := input.NewPassword(s.Cmd, r.Name)
		if err != nil {
			return err
		}
		if r.Credentials, err = access.Credentials(password); err != nil {
			return err
		}
	}
	answer, err := s.PutUser(ctx, r)
	if err != nil {
		return err
	}
	if answer.Error == ops.DuplicateResource {
		return fmt.Errorf("%s, and was not changed; see %s user password, and user role", answer.Message, cli.Program)
	}
	return printChange(s, answer, done)
}

func userListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List users", Example: "  cpnode user list"}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		answer, err := s.ListUsers(ctx, &ops.ListUsersRequest{})
		return s.Report(answer, err, func(p *output.Printer) {
			for _, u := range answer.Users {
				var mechanisms []string
				for _, credential := range u.Credentials {
					mechanisms = append(mechanisms, credential.Mechanism)
				}
				p.Row(u.Name, u.Role, output.OrDash(strings.Join(mechanisms, ", ")), len(u.Tokens))
			}
			p.TableOr("no users; add one with "+cli.Program+" user add NAME", "NAME", "ROLE", "PASSWORD", "TOKENS")
		})
	})
}

func userDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user",
		Long: `Deletes a user with its password and tokens, and closes its connections and sessions.
The user's allow ACLs are deleted too, so a later user with the same name inherits no
permissions.`,
		Example: "  cpnode user delete shop",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		if err := checkNotLastAdmin(ctx, s, args[0]); err != nil {
			return err
		}
		warnIfBrokerLogin(ctx, s, args[0])
		if err := guard.Confirm(s.Cmd, *yes, fmt.Sprintf("Delete the user %s and its permissions?", args[0])); err != nil {
			return err
		}
		return deleteUser(ctx, s, args[0])
	})
}

// deleteUser lists the ACLs first, since a caller that has deleted itself can no longer see whether any remain.
func deleteUser(ctx context.Context, s *connection.Session, name string) error {
	allowed, err := s.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: permission.PrincipalOf(name), Permission: ops.Allow})
	if err != nil {
		return err
	}
	answer, err := s.DeleteUser(ctx, &ops.DeleteUserRequest{Name: name})
	if err != nil {
		return err
	}
	if err := printChange(s, answer, name+" was deleted"); err != nil {
		return err
	}
	if err := permission.ACLPlanner(s).Apply(ctx, &acladmin.Change{Remove: allowed.ACLs}); err != nil {
		return guard.Unfinished(fmt.Errorf("its ACLs remain; remove them with %s acl delete %s: %w",
			cli.Program, name, connection.ExplainNoAnswer(err)))
	}
	return nil
}
