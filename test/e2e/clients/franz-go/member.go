package main

import (
	"context"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// beMember is a member of ../groups, until SIGTERM. The arguments are GROUP classic|uniform|range SUBSCRIPTION [INSTANCE].
func beMember(args []string) {
	options := []kgo.Opt{kgo.ConsumerGroup(args[0]), kgo.ConsumeTopics(strings.Split(args[2], ",")...), kgo.BlockRebalanceOnPoll(), kgo.MetadataMaxAge(5 * time.Second),
		kgo.OnPartitionsAssigned(say("gets")), kgo.OnPartitionsLost(say("loses")),
		kgo.OnPartitionsRevoked(func(ctx context.Context, c *kgo.Client, partitions map[string][]int32) {
			if err := c.CommitUncommittedOffsets(context.WithoutCancel(ctx)); err != nil {
				show(nil, err)
			}
			say("gives")(ctx, c, partitions)
		})}
	if args[1] != "uniform" {
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	}
	if args[1] != "classic" {
		options = append(options, kgo.ServerSideBalancer())
	}
	if strings.HasPrefix(args[2], "^") {
		options = append(options, kgo.ConsumeRegex())
	}
	if len(args) > 3 {
		options = append(options, kgo.InstanceID(args[3]))
	}
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	consumer := client(options...)
	defer consumer.CloseAllowingRebalance()
	for running.Err() == nil {
		fetches := consumer.PollFetches(running)
		if err := fetches.Err(); err != nil && running.Err() == nil {
			show(nil, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { fmt.Printf("record %s/%d %d\n", r.Topic, r.Partition, r.Offset) })
		consumer.AllowRebalance()
	}
}

func say(what string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		for topic, numbers := range partitions {
			for _, number := range numbers {
				fmt.Printf("%s %s/%d %d\n", what, topic, number, time.Now().UnixMicro())
			}
		}
	}
}
