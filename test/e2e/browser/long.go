package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	longTopic   = "events"
	longRecords = 10_000_000
)

// longLog is a node with default settings on a bucket as slow as S3, and one long partition.
type longLog struct {
	bucket  *s3sim.Server
	cluster *localcluster.Cluster
}

func (l *longLog) start(ctx context.Context, binary, dir string) *localcluster.Node {
	l.bucket = must.Get(s3sim.Start(s3sim.Config{Latency: s3sim.S3Latency()}))
	s3, secret := l.bucket.S3Config(), filepath.Join(dir, "secret")
	must.Do(os.WriteFile(secret, []byte(s3.SecretKey), 0o600))
	l.cluster = must.Get(localcluster.New(binary, dir, "slow"))
	l.cluster.Flags = append(l.cluster.Flags, "--object.store.type", "s3", "--object.store.endpoint", s3.Endpoint, "--object.store.bucket", s3.Bucket,
		"--object.store.access.key", s3.AccessKey, "--object.store.secret.key.file", secret)
	l.cluster.Nodes[0].KafkaAddr = must.Get(loopback.FreeAddr())
	must.Do(l.cluster.Start(ctx))
	l.fill(ctx)
	return l.cluster.Nodes[0]
}

func (l *longLog) fill(ctx context.Context) {
	small := kgo.ProducerBatchMaxBytes(500_000) // else the rows are too large to be merged
	producer := must.Get(kgo.NewClient(kgo.SeedBrokers(l.cluster.KafkaAddrs()...), kgo.MaxBufferedRecords(500_000), kgo.DefaultProduceTopic(longTopic), small))
	defer producer.Close()
	// With records in the Raft log between them, the partition's few rows in objects would stay unmerged.
	configs := map[string]*string{"diskless.latency": new("bucket")}
	must.Get(kadm.NewClient(producer).CreateTopic(ctx, 1, -1, configs, longTopic))
	var first kgo.FirstErrPromise
	for i := range longRecords {
		producer.Produce(ctx, &kgo.Record{Value: fmt.Appendf(make([]byte, 0, 40), `{"event":%d,"kind":"view"}`, i)}, first.Promise())
	}
	must.Do(first.Err())
}

// awaitMerging waits until the middle of the partition lies in a merged object, and restarts the node.
func (l *longLog) awaitMerging(ctx context.Context) {
	client := must.Get(l.cluster.Client())
	defer client.Close()
	id := must.Get(client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: longTopic})).TopicID
	must.Do(localcluster.Within(ctx, 5*time.Minute, "merging", func() (bool, error) {
		found, err := client.FindBatches(ctx, &ops.FindBatchesRequest{Objects: true, Inline: true, Requests: []ops.FindBatches{{TopicID: id, StartingOffset: longRecords / 2}}})
		return err == nil && found.Responses[0].Batches[0].Merged, err
	}))
	must.Do(l.cluster.Stop())
	must.Do(l.cluster.Start(ctx))
}

func (l *longLog) close() {
	if l.cluster != nil {
		l.cluster.Close()
	}
	if l.bucket != nil {
		_ = l.bucket.Close() // it has only memory
	}
}
