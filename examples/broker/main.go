// Command broker is the smallest broker that embeds the control plane and switches a topic from classic to diskless
// storage. This file is the story, broker.go the broker, and storage.go its two shared tiers.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	switchover "github.com/cpnode/cpnode/switch"
)

// orders is the only partition.
var orders = ops.LogRef{TopicID: store.TopicID{0xb, 15: 1}}

func main() {
	slog.SetLogLoggerLevel(slog.LevelError)
	if err := run(context.Background(), "127.0.0.1:7494", os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "broker:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, raftAddr string, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "cpnode-broker-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := &broker{}
	defer func() { err = errors.Join(err, b.close()) }()
	if err := b.open(ctx, dir, raftAddr); err != nil {
		return err
	}
	for _, step := range []func(context.Context, *broker, io.Writer) error{writeClassic, seal, writeDiskless, uploadPrefix} {
		if err := step(ctx, b, out); err != nil {
			return err
		}
		if err := readAll(ctx, b, out); err != nil {
			return err
		}
	}
	return nil
}

// writeClassic registers a topic whose records go to the leader's local log.
func writeClassic(ctx context.Context, b *broker, out io.Writer) error {
	response, err := b.plane.RegisterPartitions(ctx, &ops.RegisterPartitionsRequest{
		TopicID: orders.TopicID, TopicName: "orders", Config: map[string]string{"remote.storage.enable": "true"},
		Partitions: []ops.RegisterPartition{{Partition: orders.Partition, Replicas: []int32{brokerID}}},
	})
	if err != nil {
		return err
	}
	if response.Error != ops.None {
		return fmt.Errorf("register-partitions: %s", response.Error)
	}
	if err := b.await(func(s switchover.Status) bool { return s.Leader }); err != nil {
		return err
	}
	fmt.Fprintln(out, "The topic is classic.")
	return errors.Join(b.produce(ctx, "apples"), b.produce(ctx, "pears"))
}

// seal does what `cpnode switch begin` does. The gate then commits the end of the local log as the seal.
func seal(ctx context.Context, b *broker, out io.Writer) error {
	response, err := b.plane.BeginSwitch(ctx, &ops.BeginSwitchRequest{TopicID: orders.TopicID})
	if err != nil {
		return err
	}
	if response.Error != ops.None {
		return fmt.Errorf("begin-switch: %s", response.Error)
	}
	fmt.Fprintln(out, "The switch seals the local log.")
	return b.await(func(s switchover.Status) bool { return s.State == ops.StatePrefixWaitingForUpload })
}

func writeDiskless(ctx context.Context, b *broker, out io.Writer) error {
	fmt.Fprintln(out, "New records go to the object store.")
	return b.produce(ctx, "plums")
}

// uploadPrefix ends the switch. The gate sees the upload, commits that fact, and deletes its local copy.
func uploadPrefix(ctx context.Context, b *broker, out io.Writer) error {
	fmt.Fprintln(out, "The classic records move to remote storage.")
	if err := b.upload(ctx); err != nil {
		return err
	}
	return b.await(func(s switchover.Status) bool {
		return s.State == ops.StatePrefixInRemoteStorage && s.LocalLogStart > 0
	})
}

// readAll is a consumer. The gate chooses the tier for each offset.
func readAll(ctx context.Context, b *broker, out io.Writer) error {
	for offset := int64(0); ; {
		result, err := b.gate.Read(ctx, switchover.ReadRequest{Ref: orders, Offset: offset, MaxBytes: 1 << 20, Replica: switchover.Consumer})
		if err != nil || len(result.Batches) == 0 {
			return err
		}
		for _, batch := range result.Batches {
			fmt.Fprintf(out, "  %d: %s (%s)\n", batch.BaseOffset, batch.Payload, result.Tier)
			offset = batch.NextOffset()
		}
	}
}
