package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func switchCommand() *cobra.Command {
	c := family("switch", "For brokers that embed cpnode: switch classic topics to diskless",
		switchBeginCommand(), switchStatusCommand(), switchOverrideCommand(), switchWatchCommand())
	c.Long = `These commands are for brokers that embed cpnode as their control plane and keep
classic topics on local disks. Topics of cpnode's own brokers are always diskless.
To move topics from Apache Kafka, use cpnode migrate.`
	return c
}

func switchBeginCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "begin TOPIC",
		Short: "Start switching a topic to diskless",
		Long: `Starts the switch for all partitions of a classic topic. Their leaders then seal their
logs, upload the records below the seal, and delete them from local disks once they
are in remote storage. cpnode switch status shows the progress.`,
		Example: "  cpnode switch begin orders",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		topic, err := describeTopic(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		answer, err := s.BeginSwitch(ctx, &ops.BeginSwitchRequest{TopicID: topic.TopicID})
		if err != nil {
			return err
		}
		if answer.Error != ops.None {
			return fmt.Errorf("topic %s: %s: %s", topic.TopicName, answer.Error, answer.Message)
		}
		return s.print(answer, func(p *printer) {
			p.linef("topic %s is switching; `%s switch status %s` shows the progress", topic.TopicName, program, topic.TopicName)
		})
	})
}

func switchStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "status [TOPIC]",
		Short:   "Show where each partition's classic records are, and where pruning is blocked",
		Example: "  cpnode switch status\n  cpnode switch status orders -o json",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		topics, born, err := switchedTopics(ctx, s.Client, args)
		if err != nil {
			return err
		}
		all := &ops.DescribePartitionsResponse{Responses: []ops.DescribedPartition{}}
		for i := range topics {
			partitions, err := registeredPartitions(ctx, s.Client, &topics[i])
			if err != nil {
				return err
			}
			all.Responses = append(all.Responses, partitions...)
		}
		blocked, err := blockedPartitions(ctx, s.Client, born)
		all.Responses = append(all.Responses, blocked...)
		return s.report(all, err, func(p *printer) { printPartitions(p, all.Responses, noPartitions(args)) })
	})
}

// switchedTopics is the topic that is named, or all that began as classic ones, and apart
// from them those that were born diskless.
func switchedTopics(ctx context.Context, client *api.Client, names []string) (classic, born []ops.TopicInfo, err error) {
	if len(names) > 0 {
		topic, err := describeTopic(ctx, client, names[0])
		if err != nil {
			return nil, nil, err
		}
		return []ops.TopicInfo{topic.TopicInfo}, nil, nil
	}
	all, err := listing.Topics(ctx, client)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range all.Topics {
		switch {
		case t.DeletedAt >= 0:
		case t.Origin == store.OriginClassic.String():
			classic = append(classic, t)
		default:
			born = append(born, t)
		}
	}
	return classic, born, nil
}

// blockedPartitions is those of topics that are not pruned, registered or not.
func blockedPartitions(ctx context.Context, client *api.Client, topics []ops.TopicInfo) (found []ops.DescribedPartition, err error) {
	var logs []ops.LogRef
	names := map[store.TopicID]string{}
	for _, t := range topics {
		names[t.TopicID] = t.TopicName
		for p := range int32(t.Partitions) {
			logs = append(logs, ops.LogRef{TopicID: t.TopicID, Partition: p})
		}
	}
	for some := range slices.Chunk(logs, pageRows) {
		page, err := client.DescribePartitions(ctx, &ops.DescribePartitionsRequest{Requests: some})
		if err != nil {
			return nil, err
		}
		for i, p := range page.Responses {
			if p.Blocked {
				p.TopicName = names[some[i].TopicID]
				found = append(found, p)
			}
		}
	}
	return found, nil
}

// maxPartitions is how many numbers of partitions are tried at most: their numbers may
// have gaps.
const maxPartitions = 10_000

// registeredPartitions is the registrations of a topic, by partition.
func registeredPartitions(ctx context.Context, client *api.Client, t *ops.TopicInfo) (found []ops.DescribedPartition, err error) {
	for first := int32(0); first < maxPartitions && int64(len(found)) < t.Partitions; first += pageRows {
		request := &ops.DescribePartitionsRequest{}
		for p := range int32(pageRows) {
			request.Requests = append(request.Requests, ops.LogRef{TopicID: t.TopicID, Partition: first + p})
		}
		page, err := client.DescribePartitions(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, p := range page.Responses {
			if p.Error == ops.None || p.Blocked {
				p.TopicName = t.TopicName
				found = append(found, p)
			}
		}
	}
	return found, nil
}

// noPartitions is what to say when no partition is registered.
func noPartitions(names []string) string {
	if len(names) > 0 {
		return fmt.Sprintf("topic %s has no registered partitions: there is nothing to switch", names[0])
	}
	return "no classic topics; brokers register them with register-partitions"
}

// printPartitions prints none when there are none.
func printPartitions(p *printer, partitions []ops.DescribedPartition, none string) {
	var blocked []string
	for _, d := range partitions {
		if d.Blocked {
			blocked = append(blocked, fmt.Sprintf("%s %d", d.TopicName, d.Partition))
		}
		if d.Error != ops.None { // it has a log and no registration
			continue
		}
		p.row(fmt.Sprintf("%s-%d", d.TopicName, d.Partition), string(d.State), known(d.ClassicToDisklessStartOffset), brokerText(d.Leader),
			d.LeaderEpoch, brokersText(d.ISR), brokersText(d.Replicas), brokersText(d.AdvertisedReplicas))
	}
	p.tableOr(none, "PARTITION", "STATE", "SEAL", "LEADER", "EPOCH", "ISR", "REPLICAS", "ADVERTISED")
	if len(blocked) > 0 {
		p.linef("not pruned until remote storage is cleaned, see %s switch override --help: %s", program, strings.Join(blocked, ", "))
	}
}

func brokerText(id int32) string {
	if id == store.NoLeader {
		return "none"
	}
	return strconv.Itoa(int(id))
}

func brokersText(ids []int32) string { return strings.Join(texts(ids), ",") }
