package demo

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ledgerTopic is the classic topic that is turned into a diskless one.
var ledgerTopic = Topic{ID: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 3}, Name: "ledger", Partitions: 1}

const (
	demoBrokers = 3
	demoSeal    = 1000 // classic records of the partition when it is sealed
)

// turnDiskless sends the requests that three brokers would send to switch a classic topic to diskless, and prints
// the resulting watch events.
func (s *runner) turnDiskless(ctx context.Context) error {
	all := s.cluster.all
	var before api.Info
	if _, err := all.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, api.Observe(&before)); err != nil {
		return err
	}
	for _, step := range []func(context.Context, *api.Client) error{
		RegisterBrokers, RegisterLedger, beginDemoSwitch, sealDemoLedger, fenceDemoBrokers,
	} {
		if err := step(ctx, all); err != nil {
			return err
		}
	}
	s.logf("topic %s switched from classic to diskless; its watch events:", ledgerTopic.Name)
	return s.replayWatch(ctx, before.AppliedIndex)
}

// RegisterBrokers registers three simulated brokers and unfences them.
func RegisterBrokers(ctx context.Context, all *api.Client) error {
	for id := range int32(demoBrokers) {
		registered, err := all.RegisterBroker(ctx, &ops.RegisterBrokerRequest{BrokerID: id, IncarnationID: "demo", CleanShutdown: true})
		if err != nil {
			return err
		}
		beat, err := all.BrokerHeartbeat(ctx, &ops.BrokerHeartbeatRequest{BrokerID: id, BrokerEpoch: registered.BrokerEpoch})
		if err != nil {
			return err
		}
		if err := refused("broker-heartbeat", beat.Error); err != nil {
			return err
		}
	}
	return nil
}

// RegisterLedger registers the classic topic "ledger" on the brokers of RegisterBrokers.
func RegisterLedger(ctx context.Context, all *api.Client) error {
	r, err := all.RegisterPartitions(ctx, &ops.RegisterPartitionsRequest{TopicID: ledgerTopic.ID, TopicName: ledgerTopic.Name,
		Partitions: []ops.RegisterPartition{{Replicas: []int32{0, 1, 2}}}, Config: map[string]string{"remote.storage.enable": "true"}})
	if err != nil {
		return err
	}
	return refused("register-partitions", r.Error)
}

func beginDemoSwitch(ctx context.Context, all *api.Client) error {
	r, err := all.BeginSwitch(ctx, &ops.BeginSwitchRequest{TopicID: ledgerTopic.ID})
	if err != nil {
		return err
	}
	return refused("begin-switch "+r.Message, r.Error)
}

// sealDemoLedger commits the seal, then reports that the classic prefix is in remote storage.
func sealDemoLedger(ctx context.Context, all *api.Client) error {
	p, err := demoPartition(ctx, all)
	if err != nil {
		return err
	}
	r, err := all.CommitSeal(ctx,
		&ops.CommitSealRequest{Requests: []ops.CommitSeal{{TopicID: ledgerTopic.ID, BrokerID: p.Leader, LeaderEpoch: p.LeaderEpoch,
			DisklessStartOffset: demoSeal}}})
	if err != nil {
		return err
	}
	if err := refused("commit-seal", r.Responses[0].Error); err != nil {
		return err
	}
	flagged, err := all.CommitPrefixInRemoteStorage(ctx,
		&ops.CommitPrefixInRemoteStorageRequest{Requests: []ops.CommitPrefix{{TopicID: ledgerTopic.ID, BrokerID: p.Leader,
			LeaderEpoch: p.LeaderEpoch, HighestRemoteOffset: demoSeal - 1}}})
	if err != nil {
		return err
	}
	return refused("commit-prefix-in-remote-storage", flagged.Responses[0].Error)
}

// fenceDemoBrokers fences the simulated brokers, which send no more heartbeats.
func fenceDemoBrokers(ctx context.Context, all *api.Client) error {
	for id := range int32(demoBrokers) {
		r, err := all.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: id})
		if err != nil {
			return err
		}
		if err := refused("fence-broker", r.Error); err != nil {
			return err
		}
	}
	return nil
}

func demoPartition(ctx context.Context, all *api.Client) (ops.DescribedPartition, error) {
	r, err := all.DescribePartitions(ctx, &ops.DescribePartitionsRequest{Requests: []ops.LogRef{{TopicID: ledgerTopic.ID}}})
	if err != nil {
		return ops.DescribedPartition{}, err
	}
	return r.Responses[0], refused("describe-partitions", r.Responses[0].Error)
}

// replayWatch prints what a watch shows of the partition up to its last change.
func (s *runner) replayWatch(ctx context.Context, from uint64) error {
	last, err := demoPartition(ctx, s.cluster.all)
	if err != nil {
		return err
	}
	var states []ops.PartitionState
	for event, err := range s.cluster.all.Watch(ctx, from) {
		if err != nil {
			return err
		}
		lines := s.FormatEvent(&event)
		for i := range event.Partitions {
			fmt.Fprintf(s.Out, "         %-6d %s\n", event.Index, lines[len(lines)-len(event.Partitions)+i])
			states = append(states, event.Partitions[i].State)
		}
		if n := len(event.Partitions); n > 0 && event.Partitions[n-1].PartitionEpoch == last.PartitionEpoch {
			break
		}
	}
	want := []ops.PartitionState{ops.StateClassic, ops.StateSwitchPending, ops.StatePrefixWaitingForUpload, ops.StatePrefixInRemoteStorage}
	if len(states) < len(want) || !slices.Equal(states[:len(want)], want) {
		return fmt.Errorf("the watch showed the states %v", states)
	}
	return nil
}
