package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/internal/kafkaclient"
	"github.com/cpnode/cpnode/ops"
)

func groupCommand() *cobra.Command {
	return family("group", "Show consumer and share groups with their lag, reset offsets, delete groups",
		groupListCommand(), groupDescribeCommand(), groupResetCommand(), groupDeleteCommand())
}

const timeLagHelp = `TIME LAG is the age of the oldest unconsumed record. It comes from the nodes' HTTP
API, and requires the permission describe on the cluster. LAG counts offsets, so a
transaction marker adds to it, but not to TIME LAG.`

// groupList is the output of `cpnode group list -o json`.
type groupList struct {
	Groups []*kafkaclient.Group `json:"groups"`
}

func groupListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list",

		SuggestFor: []string{"groups", "consumer-groups"},
		Short:      "List consumer and share groups with their lag",
		Long:       "Lists the groups that you may describe, with their lag in the topics that you may.\n\n" + timeLagHelp,
		Example:    "  cpnode group list\n  cpnode group list -o json",
	}
	f := addKafkaFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error { return f.run(cmd, listGroups) }
	return c
}

func listGroups(ctx context.Context, s *kafkaSession) error {
	ids, err := s.GroupIDs(ctx)
	if err != nil {
		return err
	}
	groups, err := s.Groups(ctx, ids...)
	if err != nil {
		return err
	}
	s.addTimeLag(ctx, groups...)
	return s.print(groupList{groups}, func(p *printer) {
		for _, g := range groups {
			p.row(g.ID, g.State, len(g.Members), g.LagRecords, timeLag(g.LagMs), orDash(strings.Join(g.Topics(), ",")), g.Type)
		}
		p.tableOr(fmt.Sprintf("no groups; `%s topic consume TOPIC --group NAME` starts one", program),
			"GROUP", "STATE", "MEMBERS", "LAG", "TIME LAG", "TOPICS", "TYPE")
	})
}

func groupDescribeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "describe GROUP",

		SuggestFor: []string{"lag"},
		Short:      "Show a group's members, assignments and lag",
		Long: `Shows each partition of the topics that the group consumes. In one without a commit,
all records count as lag. A share group's lag is its unfinished records. Requires
the permission describe on the group and its topics.

` + timeLagHelp,
		Example: "  cpnode group describe billing\n  cpnode group describe billing -o json | jq .lag_records",
	}
	f := addKafkaFlags(c)
	c.ValidArgsFunction = f.completion((*kafkaclient.Client).GroupIDs, 1)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return f.run(cmd, func(ctx context.Context, s *kafkaSession) error {
			g, err := s.Group(ctx, args[0])
			if err != nil {
				return err
			}
			s.addTimeLag(ctx, g)
			return s.print(g, func(p *printer) { printGroup(p, g) })
		})
	}
	return c
}

// printGroup numbers the members, since their ids are too long for the table of partitions.
func printGroup(p *printer, g *kafkaclient.Group) {
	p.linef("group %s: %s, %s, %s protocol, coordinator %d", g.ID, g.State, counted(len(g.Members), "member"), g.Type, g.Coordinator)
	p.linef("lag %s, time lag %s\n", counted(g.LagRecords, "record"), timeLag(g.LagMs))
	owners := map[string]string{}
	for i, m := range g.Members {
		owners[m.ID] = fmt.Sprintf("#%d %s", i+1, m.ClientID)
	}
	offset, owner := "COMMITTED", func(l kafkaclient.GroupPartition) string { return owners[l.MemberID] }
	if g.Type == kafkaclient.ShareType {
		offset, owner = "START", func(l kafkaclient.GroupPartition) string { return sharers(g, l) }
	}
	for _, l := range g.Partitions {
		p.row(l.Topic, l.Partition, known(l.Offset), known(l.EndOffset), known(l.LagRecords), timeLag(l.LagMs), orDash(owner(l)))
	}
	p.tableOr("no offsets and no assignments", "TOPIC", "PARTITION", offset, "END", "LAG", "TIME LAG", "MEMBER")
	if len(g.Members) == 0 {
		return
	}
	for _, m := range g.Members {
		assigned := nameEach(slices.Sorted(maps.Keys(m.Assignment)), func(topic string) string {
			return topic + ":" + strings.Join(texts(m.Assignment[topic]), ",")
		})
		p.row(owners[m.ID], m.Host, orDash(m.InstanceID), m.ID, orDash(strings.Join(assigned, " ")))
	}
	p.line("")
	p.table("MEMBER", "HOST", "INSTANCE", "ID", strings.TrimSuffix("ASSIGNMENT ("+g.Assignor+")", " ()"))
}

// sharers are the numbers of the members that have a partition.
func sharers(g *kafkaclient.Group, l kafkaclient.GroupPartition) string {
	var numbers []string
	for i, m := range g.Members {
		if slices.Contains(m.Assignment[l.Topic], l.Partition) {
			numbers = append(numbers, fmt.Sprint("#", i+1))
		}
	}
	return namesUpTo(8, numbers)
}

// timeLag is in whole seconds, rounded up.
func timeLag(ms int64) string { return knownAs(ms, duration((ms+999)/1000)) }

// addTimeLag asks the nodes about the groups that are behind. The rest is worth showing without it.
func (s *kafkaSession) addTimeLag(ctx context.Context, groups ...*kafkaclient.Group) {
	const atOnce = 8
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(atOnce)
	for _, g := range groups {
		if g.LagRecords > 0 {
			calls.Go(func() error { return setTimeLag(ctx, s.http, g) })
		}
	}
	if err := calls.Wait(); err != nil && s.cmd.Context().Err() == nil {
		warn(s.cmd, "no time lag: "+explainNoAnswer(err).Error())
	}
}

func setTimeLag(ctx context.Context, http *api.Client, g *kafkaclient.Group) error {
	if http == nil {
		return errors.New("it requires --endpoints in addition to the Kafka address")
	}
	type partition struct {
		topic string
		index int32
	}
	lags := map[partition]int64{}
	for next := []ops.LogRef{{}}; len(next) > 0; {
		page, err := http.GetGroupLag(ctx,
			&api.GetGroupLagRequest{GroupID: g.ID, FromTopicID: next[0].TopicID, FromPartition: next[0].Partition, Limit: survey.MaxRows})
		if err != nil {
			return err
		}
		for _, p := range page.Partitions {
			lags[partition{p.TopicName, p.Partition}] = p.LagMs
		}
		next = page.Next
	}
	g.SetTimeLag(func(topic string, index int32) int64 {
		if ms, ok := lags[partition{topic, index}]; ok {
			return ms
		}
		return kafkaclient.Unknown
	})
	return nil
}

// deletedGroups is the output of `cpnode group delete -o json`.
type deletedGroups struct {
	Deleted []string `json:"deleted"`
}

func groupDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups and their committed offsets",
		Long: `Deletes groups that have no members. Their consumers then start wherever their
auto.offset.reset says. Requires the permission delete on each group.`,
		Example: "  cpnode group delete billing\n  cpnode group delete test-1 test-2 --yes",
	}
	f, yes := addKafkaFlags(c), addYesFlag(c)
	c.ValidArgsFunction = f.completion((*kafkaclient.Client).GroupIDs, math.MaxInt)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ids := slices.Compact(slices.Sorted(slices.Values(args)))
		return f.run(cmd, func(ctx context.Context, s *kafkaSession) error { return deleteGroups(ctx, s, ids, *yes) })
	}
	return c
}

// deleteGroups deletes none if one of them is missing or has members.
func deleteGroups(ctx context.Context, s *kafkaSession, ids []string, yes bool) (failed error) {
	for _, id := range ids {
		g, err := s.Group(ctx, id)
		if err == nil {
			err = g.Inactive()
		}
		if err != nil {
			return err
		}
	}
	if err := confirmed(s.cmd, yes, kafkaclient.DeleteQuestion(ids...)); err != nil {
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
	return errors.Join(failed, s.print(done, func(p *printer) {
		for _, id := range done.Deleted {
			p.linef("group %s deleted", id)
		}
	}))
}
