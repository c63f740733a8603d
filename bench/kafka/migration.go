package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

const migrationPoll = 50 * time.Millisecond

// fromKafka makes a work of one that needs a single broker of Apache Kafka as its source.
func fromKafka(m func(ctx context.Context, r *run, source *peer) error) func(context.Context, *run) error {
	return func(ctx context.Context, r *run) error {
		if r.kafka == "" {
			return errors.New("it needs --kafka")
		}
		source, err := r.newPeer(kafkaName)
		if err != nil {
			return err
		}
		defer source.close()
		source.topics = 1000 // its names must differ from those of cpnode's own topics
		logs, err := os.MkdirTemp(r.objects, "cpnode-bench-source-")
		if err != nil {
			return err
		}
		source.onClose(func() { os.RemoveAll(logs) })
		r.setting("one Kafka broker, whose log lies beside the bucket") // on the nodes' disk, it would delay their fsyncs
		if err := source.startKafka(ctx, 1, []string{"PEER_HEAP=1024", "PEER_CONF=log.dirs=" + logs}); err != nil {
			return err
		}
		if err := os.WriteFile(source.clientFile(), []byte("bootstrap.servers="+source.addrs[0]), 0o600); err != nil {
			return err
		}
		return m(ctx, r, source)
	}
}

func (p *peer) clientFile() string { return filepath.Join(p.dir, "client.properties") }

// asSource is the flag that has cpnode migrate from p.
func (p *peer) asSource() string { return "--migration.source.file=" + p.clientFile() }

func copyLimit(bytesPerSecond int) string {
	return fmt.Sprint("--migration.max.bytes.per.second=", bytesPerSecond)
}

func (p *peer) startMigration(ctx context.Context, topic string) error {
	client, err := p.cluster.Client()
	if err != nil {
		return err
	}
	if _, err := client.StartMigration(ctx, &api.StartMigrationRequest{Patterns: []string{topic}}); err != nil {
		return err
	}
	return p.awaitMetadata(ctx, topic)
}

// awaitStored returns how many records a topic has, once these are enough. ListOffsets would ask the source.
func (p *peer) awaitStored(ctx context.Context, topic string, enough int64) (int64, error) {
	client, err := p.cluster.Client()
	for ; err == nil; err = sleep.For(ctx, migrationPoll) {
		described, err := client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: topic})
		if err != nil {
			return 0, err
		}
		var records int64
		for _, l := range described.Logs {
			records += l.HighWatermark
		}
		if records >= enough {
			return records, nil
		}
	}
	return 0, err
}

// copyAll migrates a stream of the source that is no longer written.
func (p *peer) copyAll(ctx context.Context, s *stream) error {
	err := p.startMigration(ctx, s.topic)
	if err == nil {
		_, err = p.awaitStored(ctx, s.topic, s.sent)
	}
	return err
}

// copyOf is for consumers that read a stream of the source at p.
func (p *peer) copyOf(s *stream) *stream {
	return &stream{streamConfig: s.streamConfig, peer: p, topic: s.topic, sent: s.sent}
}

// forwarded creates a topic at the source, and migrates it. Its producers write to p.
func (p *peer) forwarded(ctx context.Context, source *peer, config streamConfig) (*stream, error) {
	topic, err := source.createTopic(ctx, config.partitions, byDefault)
	if err != nil {
		return nil, err
	}
	if err := p.startMigration(ctx, topic.Topic); err != nil {
		return nil, err
	}
	s, err := p.streamTo(topic.Topic, config)
	if err != nil {
		return nil, err
	}
	return s, s.warmUp(ctx)
}

func (p *peer) switchTopic(ctx context.Context, topic string) error {
	client, err := p.cluster.Client()
	if err != nil {
		return err
	}
	topics := []string{topic}
	_, err = client.SwitchMigration(ctx, &api.SwitchMigrationRequest{Topics: topics, TimeoutMs: time.Minute.Milliseconds()})
	for ; err == nil; err = sleep.For(ctx, 10*migrationPoll) {
		status, err := client.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: topics})
		switch {
		case err != nil || status.Topics[0].Sealed():
			return err
		case status.Topics[0].Failure != "":
			return fmt.Errorf("the switch failed: %s", status.Topics[0].Failure)
		}
	}
	return err
}
