package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/ops"
)

func tokenCommand() *cobra.Command {
	return family("token", "Create and revoke tokens for HTTP", groupAccess, tokenCreateCommand(), tokenListCommand(), tokenRevokeCommand())
}

// createdToken is what token create prints.
type createdToken struct {
	ops.AccessChange
	ops.TokenInfo
	Token string `json:"token"`
}

func tokenCreateCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "create USER",
		Short: "Create a token with the rights of a user",
		Long: `Prints a new token, for "Authorization: Bearer" or --token-file. It cannot be
shown again: the cluster keeps only its hash.`,
		Example: "  cpnode token create prometheus --for 365d > prometheus.token",
		Args:    exactly(1),
	}
	f := addClientFlags(c)
	lasts := c.Flags().String("for", "30d", "how long it is good, such as 12h or 90d")
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, args []string) error {
		lifetime, err := config.ParseDuration(*lasts)
		if err != nil {
			return usagef("--for: %w", err)
		}
		secret, r := access.NewToken(args[0], time.Now().Add(lifetime))
		answer, err := client.CreateToken(cmd.Context(), r)
		if err != nil {
			return err
		}
		if answer.Error == ops.None {
			fmt.Fprintf(cmd.ErrOrStderr(), "token %s of %s is good until %s\n", r.TokenID, r.User, at(r.ExpiresAt))
		}
		return f.printChange(cmd, &createdToken{answer.AccessChange, ops.TokenInfo{TokenID: r.TokenID, ExpiresAt: r.ExpiresAt}, secret}, secret)
	})
	return c
}

func tokenListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List tokens", Example: "  cpnode token list", Args: exactly(0)}
	f := addClientFlags(c)
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, _ []string) error {
		answer, err := client.ListUsers(cmd.Context(), &ops.ListUsersRequest{})
		if err != nil {
			return err
		}
		var rows [][]string
		for _, u := range answer.Users {
			for _, t := range u.Tokens {
				until := at(t.ExpiresAt)
				if t.ExpiresAt <= time.Now().UnixMilli() {
					until += " (expired)"
				}
				rows = append(rows, []string{u.Name, t.TokenID, until})
			}
		}
		return f.print(cmd, answer, func(p *printer) {
			p.tableOr("no tokens; make one with "+program+" token create USER", []string{"USER", "ID", "GOOD UNTIL"}, rows)
		})
	})
	return c
}

func tokenRevokeCommand() *cobra.Command {
	c := &cobra.Command{Use: "revoke USER ID", Aliases: []string{"delete"}, Short: "Revoke a token", Example: "  cpnode token revoke prometheus k3v7qzma", Args: exactly(2)}
	f := addClientFlags(c)
	c.RunE = f.with(func(cmd *cobra.Command, client *api.Client, args []string) error {
		answer, err := client.DeleteToken(cmd.Context(), &ops.DeleteTokenRequest{User: args[0], TokenID: args[1]})
		if err != nil {
			return err
		}
		return f.printChange(cmd, answer, "token "+args[1]+" is revoked")
	})
	return c
}
