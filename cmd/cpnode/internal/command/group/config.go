package group

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/groupadmin"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// groupConfig is the output of `cpnode group config -o json`.
type groupConfig struct {
	Group  string                     `json:"group_id"`
	Config []kafkaclient.GroupSetting `json:"config"`
}

func configCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "config GROUP",
		Short: "Show a group's config",
		Long: `Shows the config keys that are set for a group, which need not exist yet. --all adds
the defaults. Keys that begin with consumer. apply to group.protocol=consumer, share.
and errors. to share groups, and streams. to streams groups. Use group alter to change
the keys. Requires the permission describe_configs on the group. With only
--bootstrap-server, the check for keys without effect also requires describe.`,
		Example: "  cpnode group config workers\n  cpnode group config workers --all -o json",
	}
	f := connection.AddKafkaFlags(c)
	all := c.Flags().Bool("all", false, "also show the keys that have their defaults")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 1)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			settings, err := s.GroupConfig(ctx, args[0])
			if err != nil {
				return err
			}
			settings = slices.DeleteFunc(settings, func(k kafkaclient.GroupSetting) bool {
				return !*all && k.Source != kafkaclient.SourceGroup
			})
			markNoEffect(ctx, s, args[0], settings)
			return s.Print(groupConfig{args[0], settings}, func(p *output.Printer) {
				for _, k := range settings {
					p.Row(k.Name, output.OrDash(k.Value), k.Source)
				}
				p.TableOr("no keys are set; --all shows the defaults", "KEY", "VALUE", "SOURCE")
			})
		})
	}
	return c
}

// markNoEffect sets NoEffect in the keys that a group sets in vain, and warns of each.
func markNoEffect(ctx context.Context, s *connection.KafkaSession, id string, settings []kafkaclient.GroupSetting) {
	if len(kafkaclient.OwnConfig(settings)) == 0 {
		return
	}
	groupType, err := s.GroupType(ctx, id)
	if err != nil {
		output.Warn(s.Cmd, "whether the keys apply to the type of the group was not checked: "+err.Error())
	}
	for i, setting := range settings {
		if key := groupconfig.Find(setting.Name); key != nil && setting.Source == kafkaclient.SourceGroup {
			settings[i].NoEffect = key.NoEffect(groupType)
		}
		if settings[i].NoEffect != "" {
			output.Warn(s.Cmd, setting.Name+" has no effect: "+settings[i].NoEffect)
		}
	}
}

func alterCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "alter GROUP",
		Short: "Change a group's config, such as its dead-letter topic",
		Long: `Sets config keys of a group, or resets them to their defaults. The group need not exist
yet, and may have members. Times may have units. group config --all lists the keys.
Removing the dead-letter topic drops failed records, so the command asks for
confirmation. Requires the permission alter_configs on the group. With only
--bootstrap-server, the check for keys without effect also requires describe.`,
		Example: `  cpnode group alter workers --config share.auto.offset.reset=earliest
  cpnode group alter workers --config errors.deadletterqueue.topic.name=dlq.jobs
  cpnode group alter word-count --config streams.num.standby.replicas=1 --dry-run
  cpnode group alter workers --unset share.record.lock.duration.ms`,
	}
	f := connection.AddKafkaFlags(c)
	yes := guard.AddYesFlag(c)
	set := c.Flags().StringToString("config", nil, "config keys to set, key=value")
	unset := c.Flags().StringSlice("unset", nil, "config keys to reset to their defaults")
	dryRun := c.Flags().Bool("dry-run", false, "validate and show the change without making it")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 1)
	cli.CompleteWords(c, "unset", groupconfig.Names()...)
	assignments := lists.Map(groupconfig.Names(), func(key string) string { return key + "=" })
	cli.CompleteFlagWith(c, "config",
		cobra.FixedCompletions(assignments, cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace))
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if len(*set)+len(*unset) == 0 {
			return cli.Usagef("specify --config KEY=VALUE or --unset KEY")
		}
		if err := groupadmin.Validate(args[0], *set, *unset); err != nil {
			return err
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			plan, err := groupadmin.PlanConfig(ctx, groupadmin.OverKafka(s.Client), args[0], *set, *unset)
			if err != nil {
				return err
			}
			plan.CheckTrash(func(topic string) bool { return isInTrash(ctx, s, topic) })
			return alterGroup(ctx, s, plan, *dryRun, *yes)
		})
	}
	return c
}

func alterGroup(ctx context.Context, s *connection.KafkaSession, plan *groupadmin.ConfigChange, dryRun, yes bool) error {
	remedy.Warn(s.Cmd, plan.Warnings)
	if dryRun || yes {
		remedy.Warn(s.Cmd, plan.Losses)
	}
	outcome := "group " + plan.Group + " was updated"
	switch {
	case len(plan.Keys) == 0:
		outcome = "group " + plan.Group + " already has this config"
	case dryRun:
		outcome = dryRunOutcome
	default:
		if err := guard.Confirm(s.Cmd, yes || len(plan.Losses) == 0, plan.Ask("Continue?")); err != nil {
			return err
		}
		if err := groupadmin.ApplyConfigs(ctx, groupadmin.OverKafka(s.Client), plan); err != nil {
			return err
		}
	}
	return s.Print(plan, func(p *output.Printer) {
		p.Line(outcome)
		for _, k := range plan.Keys {
			value := "its default"
			if k.NewValue != nil {
				value = output.OrDash(*k.NewValue)
			}
			p.Linef("  %s: %s -> %s", k.Name, output.OrDash(k.Value), value)
		}
	})
}
