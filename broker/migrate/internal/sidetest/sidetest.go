// Package sidetest runs one side of a migration in a test: a node without a copier or a controller.
//
// All tests of migration that start servers lie in this folder, so that they share one binary.
package sidetest

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// Topic has one partition on each side.
const Topic = "orders"

// TopicID is its id on each side.
var TopicID = store.TopicID{1, 6: 0x40, 8: 0x80}

// Side is a node with the topic.
type Side struct {
	*api.Embedded
	Objects objectstore.Store
	Addr    string
	Kafka   *kgo.Client
	t       *testing.T
}

// Start completes the topic's name, id and partitions. The advertised address may be empty.
func Start(t *testing.T, topic ops.CreateTopic, advertised string) *Side {
	c := server.DefaultConfig()
	c.Node.NodeID = "a"
	c.Node.DataDir = t.TempDir()
	c.Node.RaftAddr = "127.0.0.1:0"
	c.HTTPAddr = ""
	c.KafkaAddr = "127.0.0.1:0"
	c.Objects = objectstore.NewMemory(nil)
	c.Logger = slog.New(slog.DiscardHandler)
	c.Kafka.CommitInterval = time.Millisecond
	c.Kafka.AdvertisedAddr = advertised
	node, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.NoError(t, node.WaitReady(t.Context()))
	s := &Side{Embedded: node.Plane(), Objects: c.Objects, Addr: node.Addresses().Kafka.Listen, t: t}
	s.Configure(topic)
	s.Kafka = s.Connect()
	return s
}

// Configure creates or changes the topic.
func (s *Side) Configure(topic ops.CreateTopic) {
	topic.TopicID = TopicID
	topic.TopicName = Topic
	topic.NumPartitions = 1
	_, err := s.CreateTopics(s.t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	require.NoError(s.t, err)
}

// Connect returns another client.
func (s *Side) Connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(s.Addr), kgo.DefaultProduceTopic(Topic), kgo.MetadataMinAge(20*time.Millisecond))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// AsSource connects to the side as a migration does.
func (s *Side) AsSource() *source.Source {
	path := filepath.Join(s.t.TempDir(), "source.properties")
	require.NoError(s.t, os.WriteFile(path, []byte("bootstrap.servers="+s.Addr), 0o600))
	connected := source.New(path, nil)
	s.t.Cleanup(connected.Close)
	return connected
}

// Describe returns the topic and its logs.
func (s *Side) Describe() (*ops.TopicInfo, []ops.LogInfo) {
	described, err := s.DescribeTopic(s.t.Context(), &ops.DescribeTopicRequest{TopicName: Topic})
	require.NoError(s.t, err)
	return &described.TopicInfo, described.Logs
}

// Record has a key, a header and a fixed time.
func Record(value string) *kgo.Record {
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}
	return &kgo.Record{Key: []byte("k"), Value: []byte(value), Headers: headers, Timestamp: recordTime}
}

var recordTime = time.UnixMilli(time.Now().UnixMilli())

// Write writes a record for each word. For commit, abort and open it has the value txn, in a transaction with that outcome.
func (s *Side) Write(words string) {
	for value := range strings.FieldsSeq(words) {
		client := s.Kafka
		ends := value == "commit" || value == "abort"
		if ends || value == "open" {
			client = s.Connect(kgo.TransactionalID("t"))
			require.NoError(s.t, client.BeginTransaction())
		}
		written := value
		if client != s.Kafka {
			written = "txn"
		}
		require.NoError(s.t, client.ProduceSync(s.t.Context(), Record(written)).FirstErr())
		if ends {
			require.NoError(s.t, client.EndTransaction(s.t.Context(), value == "commit"))
		}
	}
}

// DeleteBelow moves the log start.
func (s *Side) DeleteBelow(offset int64) {
	t, _ := s.Describe()
	wanted := ops.DeleteRecords{TopicID: TopicID, Offset: offset, FollowsSource: t.Migration.Unsealed()}
	response, err := s.DeleteRecords(s.t.Context(), &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{wanted}})
	require.NoError(s.t, err)
	require.Equal(s.t, ops.None, response.Responses[0].Error)
}
