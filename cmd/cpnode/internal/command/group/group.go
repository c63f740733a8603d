// Package group is `cpnode group`, which shows groups, and changes their configs and offsets.
package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
)

// Command returns `cpnode group`.
func Command() *cobra.Command {
	return cli.Family("group", "Show groups with their lag, change their configs and offsets, delete them",
		listCommand(), describeCommand(), configCommand(), alterCommand(), resetCommand(), copyOffsetsCommand(),
		deleteOffsetsCommand(), deleteCommand())
}

const timeLagHelp = `TIME LAG is the age of the oldest unconsumed record. The value comes from the
nodes' HTTP API. LAG counts offsets, so a transaction marker adds to LAG, but not
to TIME LAG.`

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list",

		SuggestFor: []string{"groups", "consumer-groups"},
		Short:      "List consumer and share groups with their lag",
		Long: `Lists the groups that you may describe, with their lag in the topics that you may
describe. With the permission describe on the cluster, you see everything that no
ACL denies you.

If a broker does not respond, the groups are read from a node. Without a node, the
list omits the groups of that broker, and the exit code is 1.

` + timeLagHelp,
		Example: "  cpnode group list\n  cpnode group list -o json",
	}
	f := connection.AddKafkaFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error { return f.Run(cmd, listGroups) }
	return c
}

func listGroups(ctx context.Context, s *connection.KafkaSession) error {
	from := newSource(ctx, s)
	list, err := from.all(ctx)
	if err != nil {
		return err
	}
	none := fmt.Sprintf("no groups; `%s topic consume TOPIC --group NAME` starts one", cli.Program)
	if from.mayHideGroups() {
		connection.NotePartial(s.Cmd, "groups")
		none = "no groups that you may describe"
	}
	from.noteHiddenTopics()
	var missing error
	if list.Incomplete {
		missing = fmt.Errorf("the list is incomplete: %w", list.Err())
		none = "no groups on the brokers that responded"
	}
	return errors.Join(missing, s.Print(list, func(p *output.Printer) {
		for _, g := range list.Groups {
			p.Row(g.ID, g.State, len(g.Members), g.LagRecords, timeLag(g.LagMs), output.OrDash(strings.Join(g.Topics(), ",")), g.Type)
		}
		p.TableOr(none, "GROUP", "STATE", "MEMBERS", "LAG", "TIME LAG", "TOPICS", "TYPE")
	}))
}

func describeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "describe GROUP",

		SuggestFor: []string{"lag"},
		Short:      "Show a group's members, assignments and lag",
		Long: `Shows each partition of the topics that the group consumes. In a partition without a
committed offset, all records count as lag. A share group's lag is the number of its
unfinished records. The output explains why a streams group is not ready, and why
dead-letter records are waiting. It also counts a share group's failed records of
the last 5 to 10 minutes. Requires the permission describe on the group and its
topics, or on the cluster.

` + timeLagHelp,
		Example: "  cpnode group describe billing\n  cpnode group describe billing -o json | jq .lag_records",
	}
	f := connection.AddKafkaFlags(c)
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, 1)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			from := newSource(ctx, s)
			g, err := from.one(ctx, args[0])
			if err != nil {
				return err
			}
			from.noteHiddenTopics()
			described := from.explain(ctx, g)
			return s.Print(described, func(p *output.Printer) {
				printGroup(p, g)
				printStatus(p, described)
			})
		})
	}
	return c
}

// printGroup numbers the members, since their ids are too long for the table of partitions.
func printGroup(p *output.Printer, g *kafkaclient.Group) {
	p.Linef("group %s: %s, %s, %s protocol, coordinator %d", g.ID, g.State, output.Counted(len(g.Members), "member"), g.Type, g.Coordinator)
	p.Linef("lag %s, time lag %s\n", output.Counted(g.LagRecords, "record"), timeLag(g.LagMs))
	owners := map[string]string{}
	for i, m := range g.Members {
		owners[m.ID] = fmt.Sprintf("#%d %s", i+1, m.ClientID)
	}
	offset, owner := "COMMITTED", func(l kafkaclient.GroupPartition) string { return owners[l.MemberID] }
	if g.Type == kafkaclient.ShareType {
		offset, owner = "START", func(l kafkaclient.GroupPartition) string { return sharers(g, l) }
	}
	for _, l := range g.Partitions {
		p.Row(l.Topic, l.Partition, output.Known(l.Offset), output.Known(l.EndOffset), output.Known(l.LagRecords), timeLag(l.LagMs),
			output.OrDash(owner(l)))
	}
	p.TableOr("no offsets and no assignments", "TOPIC", "PARTITION", offset, "END", "LAG", "TIME LAG", "MEMBER")
	if len(g.Members) == 0 {
		return
	}
	p.Line("")
	if g.Type == kafkaclient.StreamsType {
		for _, m := range g.Members {
			p.Row(owners[m.ID], m.Host, output.OrDash(m.InstanceID), m.ID, numbersByName(m.ActiveTasks), numbersByName(m.StandbyTasks))
		}
		p.Table("MEMBER", "HOST", "INSTANCE", "ID", "ACTIVE TASKS", "STANDBY TASKS")
		return
	}
	for _, m := range g.Members {
		p.Row(owners[m.ID], m.Host, output.OrDash(m.InstanceID), m.ID, numbersByName(m.Assignment))
	}
	p.Table("MEMBER", "HOST", "INSTANCE", "ID", strings.TrimSuffix("ASSIGNMENT ("+g.Assignor+")", " ()"))
}

// numbersByName shows partitions by topic, or tasks by subtopology.
func numbersByName(numbers map[string][]int32) string {
	each := lists.Map(slices.Sorted(maps.Keys(numbers)), func(name string) string {
		return name + ":" + strings.Join(lists.Strings(numbers[name]), ",")
	})
	return output.OrDash(strings.Join(each, " "))
}

// sharers are the numbers of the members that have a partition.
func sharers(g *kafkaclient.Group, l kafkaclient.GroupPartition) string {
	var numbers []string
	for i, m := range g.Members {
		if slices.Contains(m.Assignment[l.Topic], l.Partition) {
			numbers = append(numbers, fmt.Sprint("#", i+1))
		}
	}
	return output.NamesUpTo(8, numbers)
}

// timeLag is in whole seconds, rounded up.
func timeLag(ms int64) string { return output.KnownAs(ms, output.Duration((ms+999)/1000)) }

// deletedGroups is the output of `cpnode group delete -o json`.
type deletedGroups struct {
	Deleted []string `json:"deleted"`
}

func deleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups and their committed offsets",
		Long: `Deletes groups that have no members. Their consumers then start at the position
that auto.offset.reset selects. Requires the permission delete on each group.`,
		Example: "  cpnode group delete billing\n  cpnode group delete test-1 test-2 --yes",
	}
	f, yes := connection.AddKafkaFlags(c), guard.AddYesFlag(c)
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).GroupIDs, math.MaxInt)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ids := slices.Compact(slices.Sorted(slices.Values(args)))
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error { return deleteGroups(ctx, s, ids, *yes) })
	}
	return c
}

// deleteGroups deletes none if one of them is missing or has members.
func deleteGroups(ctx context.Context, s *connection.KafkaSession, ids []string, yes bool) (failed error) {
	plan, err := newPlanner(s).PlanDeletion(ctx, ids...)
	if err != nil {
		return err
	}
	remedy.Warn(s.Cmd, plan.Warnings)
	if err := guard.Confirm(s.Cmd, yes, plan.Question); err != nil {
		return err
	}
	done := deletedGroups{[]string{}}
	for _, id := range ids {
		if err := s.DeleteGroup(ctx, id); err != nil {
			failed = errors.Join(failed, err)
		} else {
			done.Deleted = append(done.Deleted, id)
		}
	}
	return errors.Join(failed, s.Print(done, func(p *output.Printer) {
		for _, id := range done.Deleted {
			p.Linef("group %s deleted", id)
		}
	}))
}
