package demo

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/objectstore"
)

// greetingsTopic is auto-created by the Kafka producer.
const greetingsTopic = "greetings"

// throughKafka restarts the stopped nodes as Kafka brokers on a shared object directory, produces a record to one,
// and consumes it from another.
func (s *runner) throughKafka(ctx context.Context) error {
	s.objects = filepath.Join(filepath.Dir(s.cluster.nodes[0].Dir), "objects")
	if err := os.Mkdir(s.objects, 0o700); err != nil {
		return err
	}
	s.storeFlags = []string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", s.objects}
	s.cluster.Flags = slices.Concat(s.cluster.Flags, s.storeFlags, []string{"--auto.create.topics.enable"})
	for _, n := range s.cluster.nodes {
		addr, err := loopback.FreeAddr()
		if err != nil {
			return err
		}
		n.Flags = append(n.Flags, "--kafka.listen.addr", addr)
		s.brokers = append(s.brokers, addr)
	}
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}
	if err := s.createObjects(ctx); err != nil {
		return err
	}
	s.logf("the nodes are running again, now also as Kafka brokers")
	if err := greet(ctx, s.brokers[0]); err != nil {
		return err
	}
	found, err := firstGreeting(ctx, s.brokers[1])
	if err != nil {
		return err
	}
	s.logf("a Kafka client wrote a record to node %s; read from node %s: %s[%d] at offset %d: %s",
		s.cluster.nodes[0].ID, s.cluster.nodes[1].ID,
		found.Topic, found.Partition, found.Offset, found.Value)
	return nil
}

func greet(ctx context.Context, broker string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(greetingsTopic))
	if err != nil {
		return err
	}
	defer c.Close()
	return c.ProduceSync(ctx, kgo.StringRecord("hello")).FirstErr()
}

func firstGreeting(ctx context.Context, broker string) (*kgo.Record, error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(greetingsTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	found := c.PollRecords(ctx, 1)
	if err := found.Err(); err != nil {
		return nil, err
	}
	return found.Records()[0], nil
}
