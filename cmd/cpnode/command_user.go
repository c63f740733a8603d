package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

func userCommand() *cobra.Command {
	return family("user", "Add, change and delete users",
		userAddCommand(), userPasswordCommand(), userRoleCommand(), userListCommand(), userDeleteCommand())
}

func userAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user",
		Long: `Adds a user for Kafka's clients, HTTP and the page. The password is asked for, or
read from the standard input; only its hash leaves this process. A new user may
do nothing until cpnode acl add allows it.

With --admin --data-dir it also gives a user who exists a new password.`,
		Example: `  sudo cpnode user add ada --admin --data-dir /var/lib/cpnode
  cpnode user add shop --user ada < shop.password`,
	}
	admin := c.Flags().Bool("admin", false, "the user may do everything")
	without := c.Flags().Bool("no-password", false, "the user logs in with tokens only")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		r := &ops.PutUserRequest{Name: args[0], MustBeNew: !*admin || s.flags.login.dataDir == ""}
		done := fmt.Sprintf("%s is a user; give it rights with %s acl add", r.Name, program)
		if *admin {
			r.Role, done = ops.RoleAdmin, r.Name+" is an administrator"
		}
		return s.putUser(ctx, r, !*without, done)
	})
}

func userPasswordCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "password NAME",
		Aliases: []string{"passwd"},
		Short:   "Give a user a new password",
		Long: `Replaces a password, and ends the user's sessions of the page. Tokens stay, and
so do Kafka's connections that have logged in; deleting the user ends those.`,
		Example: "  cpnode user password shop",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		return s.putUser(ctx, &ops.PutUserRequest{Name: args[0], MustExist: true}, true, args[0]+" has a new password")
	})
}

func userRoleCommand() *cobra.Command {
	c := &cobra.Command{Use: "role NAME admin|user", Short: "Make a user an administrator, or no longer", Example: "  cpnode user role ada admin"}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		r := &ops.PutUserRequest{Name: args[0], MustExist: true, Role: strings.ToLower(args[1])}
		return s.putUser(ctx, r, false, fmt.Sprintf("%s has the role %s", r.Name, r.Role))
	})
}

func (s *session) putUser(ctx context.Context, r *ops.PutUserRequest, withPassword bool, done string) error {
	if err := r.Validate(ops.DefaultLimits()); err != nil { // before somebody types a password twice
		return usageError{err}
	}
	if withPassword {
		password, err := newPassword(s.cmd, r.Name)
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
		return fmt.Errorf("%s, and was not changed; see %s user password, and user role", answer.Message, program)
	}
	return s.printChange(answer, done)
}

func userListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List users", Example: "  cpnode user list"}
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		answer, err := s.ListUsers(ctx, &ops.ListUsersRequest{})
		return s.report(answer, err, func(p *printer) {
			for _, u := range answer.Users {
				var mechanisms []string
				for _, credential := range u.Credentials {
					mechanisms = append(mechanisms, credential.Mechanism)
				}
				p.row(u.Name, u.Role, orDash(strings.Join(mechanisms, ", ")), len(u.Tokens))
			}
			p.tableOr("no users; add one with "+program+" user add NAME", "NAME", "ROLE", "PASSWORD", "TOKENS")
		})
	})
}

func userDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user",
		Long: `Deletes a user with password and tokens; its connections and sessions end. What
it was allowed goes too, so that a later user of the name inherits nothing.`,
		Example: "  cpnode user delete shop",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		if err := confirmed(s.cmd, *yes, fmt.Sprintf("Delete the user %s with its rights?", args[0])); err != nil {
			return err
		}
		answer, err := s.DeleteUser(ctx, &ops.DeleteUserRequest{Name: args[0]})
		if err != nil {
			return err
		}
		if err := s.printChange(answer, args[0]+" is deleted"); err != nil {
			return err
		}
		rights, err := s.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: principalOf(args[0]), Permission: ops.Allow})
		if err == nil {
			_, err = deleteACLs(ctx, s.Client, rights.ACLs)
		}
		if err != nil {
			return fmt.Errorf("its ACLs are left, which %s acl delete %s removes: %w", program, args[0], explainNoAnswer(err))
		}
		return nil
	})
}
