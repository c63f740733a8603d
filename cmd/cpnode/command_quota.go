package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func quotaCommand() *cobra.Command {
	return family("quota", "Limit the byte rates of users and client ids", quotaListCommand(), quotaSetCommand(), quotaDeleteCommand())
}

// addQuotaEntity completes a command whose argument is the user, because --user is the one who logs in.
func addQuotaEntity(c *cobra.Command, q *declaredQuota, act func(context.Context, *session) error) *cobra.Command {
	c.Flags().StringVar(&q.ClientID, "client-id", "", "client id, or * for the default")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		if len(args) > 0 {
			q.User = args[0]
		}
		// An unset variable of a script must not select a wider entity.
		if len(args) > 0 && q.entity().User == "" && !q.entity().DefaultUser || s.cmd.Flags().Changed("client-id") && q.ClientID == "" {
			return usagef("USER, --client-id: must not be empty; * is the default")
		}
		return act(ctx, s)
	})
}

func quotaListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list [USER]",

		SuggestFor: []string{"quotas"},
		Short:      "List quotas",
		Long: `Lists all quotas, or those that name the user or the client id. * is the default:
it applies to each user or client id without a more specific quota.`,
		Example: "  cpnode quota list\n  cpnode quota list shop -o json",
	}
	q := &declaredQuota{}
	return addQuotaEntity(c, q, func(ctx context.Context, s *session) error {
		all, err := s.ListQuotas(ctx, &ops.ListQuotasRequest{})
		if err != nil {
			return err
		}
		user, clientID := entityParts(q.entity())
		all.Quotas = slices.DeleteFunc(all.Quotas, func(quota ops.Quota) bool {
			hasUser, hasClientID := entityParts(quota.Entity)
			return user != "" && hasUser != user || clientID != "" && hasClientID != clientID
		})
		return s.print(all, func(p *printer) { printQuotas(p, all.Quotas) })
	})
}

func printQuotas(p *printer, quotas []ops.Quota) {
	orDash := func(name string) string {
		if name == "" {
			return "-"
		}
		return name
	}
	for _, q := range quotas {
		user, clientID := entityParts(q.Entity)
		p.row(orDash(user), orDash(clientID), rateOrNone(q.ProducerByteRate), rateOrNone(q.ConsumerByteRate))
	}
	slices.SortFunc(p.rows, slices.Compare)
	p.tableOr(fmt.Sprintf("no quotas; `%s quota set USER --produce 1MiB` adds one", program), "USER", "CLIENT ID", "PRODUCE", "CONSUME")
}

func quotaSetCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "set [USER]",
		Short: "Set the quota of a user, a client id, or both",
		Long: `Sets the bytes per second that each broker allows. USER is a user name, a
certificate subject, or * for each user without a quota. A rate that is left out
stays as it is. Requires the permission alter on the cluster.`,
		Example: `  cpnode quota set shop --produce 1MiB --consume 5MB
  cpnode quota set '*' --produce 10MiB
  cpnode quota set shop --client-id import --consume none`,
	}
	q := &declaredQuota{}
	c.Flags().StringVar(&q.Produce, "produce", "", "bytes per second to produce, such as 1MiB; none removes the limit")
	c.Flags().StringVar(&q.Consume, "consume", "", "bytes per second to fetch, such as 5MB; none removes the limit")
	return addQuotaEntity(c, q, func(ctx context.Context, s *session) error {
		if q.User+q.ClientID == "" || q.Produce+q.Consume == "" {
			return usagef("specify USER or --client-id, and --produce or --consume")
		}
		if _, err := q.resolve(); err != nil {
			return usageError{err}
		}
		if err := alterQuota(ctx, s.Client, &q.request); err != nil {
			return err
		}
		warnOfClientIDPattern(s.cmd, q.ClientID)
		s.warnOfUnknownUsers(ctx, []string{q.User}, nil)
		now, _, err := findQuota(ctx, s.Client, q.entity())
		return s.report(&now, err, func(p *printer) {
			p.linef("quota %s: produce %s, consume %s", entityName(now.Entity), rateOrNone(now.ProducerByteRate),
				rateOrNone(now.ConsumerByteRate))
		})
	})
}

func quotaDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "delete [USER]",
		Aliases: []string{"remove"},
		Short:   "Delete a quota",
		Long:    "Deletes the quota that quota set creates from the same arguments, and prints it.\nA less specific one may then apply.",
		Example: "  cpnode quota delete shop\n  cpnode quota delete --client-id '*'",
	}
	q := &declaredQuota{}
	return addQuotaEntity(c, q, func(ctx context.Context, s *session) error {
		if q.User+q.ClientID == "" {
			return usagef("specify USER or --client-id")
		}
		old, exists, err := findQuota(ctx, s.Client, q.entity())
		if err != nil {
			return err
		}
		if !exists {
			return fmt.Errorf("no quota is set for %s; `%s quota list` lists the quotas", entityName(old.Entity), program)
		}
		return s.report(&old, alterQuota(ctx, s.Client, new(quotaRemoval(old.Entity))), func(p *printer) {
			p.linef("quota %s deleted; it was produce %s, consume %s", entityName(old.Entity), rateOrNone(old.ProducerByteRate),
				rateOrNone(old.ConsumerByteRate))
		})
	})
}

// findQuota returns a quota without limits for an entity that has none.
func findQuota(ctx context.Context, client *api.Client, entity ops.QuotaEntity) (_ ops.Quota, exists bool, _ error) {
	all, err := client.ListQuotas(ctx, &ops.ListQuotasRequest{})
	if err != nil {
		return ops.Quota{}, false, err
	}
	if i := slices.IndexFunc(all.Quotas, func(q ops.Quota) bool { return q.Entity == entity }); i >= 0 {
		return all.Quotas[i], true, nil
	}
	return ops.Quota{Entity: entity}, false, nil
}

func quotaRemoval(entity ops.QuotaEntity) ops.AlterQuotaRequest {
	return ops.AlterQuotaRequest{Entity: entity, ProducerByteRate: ops.RemoveQuota, ConsumerByteRate: ops.RemoveQuota}
}

func alterQuota(ctx context.Context, client *api.Client, r *ops.AlterQuotaRequest) error {
	response, err := client.AlterQuota(ctx, r)
	if err == nil && response.Error != ops.None {
		return errors.New(response.Message)
	}
	return err
}
