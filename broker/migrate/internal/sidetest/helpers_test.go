package sidetest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
)

const (
	patience = time.Minute
	tick     = 20 * time.Millisecond
)

var (
	orders   = []string{"orders"}
	original = map[string]string{"max.message.bytes": "5000"}
	fence    = map[string]string{"max.message.bytes": "78", "compression.type": "gzip"}
)

// side is a cluster as its clients see it.
type side struct {
	*kadm.Client
	t     *testing.T
	addr  string
	kafka *kgo.Client
}

func newSide(t *testing.T, addr string) *side {
	s := &side{t: t, addr: addr}
	s.kafka = s.connect()
	s.Client = kadm.NewClient(s.kafka)
	return s
}

func (s *side) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.addr), kgo.DefaultProduceTopic("orders"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(tick))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *side) create(topic string, partitions int32) {
	_, err := s.CreateTopic(s.t.Context(), partitions, -1, nil, topic)
	require.NoError(s.t, err)
}

func (s *side) write(values ...string) {
	for _, value := range values {
		require.NoError(s.t, s.kafka.ProduceSync(s.t.Context(), kgo.StringRecord(value)).FirstErr())
	}
}

// beginTransaction writes a record, and returns the function that ends its transaction.
func (s *side) beginTransaction(value string) func(kgo.TransactionEndTry) {
	client := s.connect(kgo.TransactionalID(value), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(s.t, client.BeginTransaction())
	require.NoError(s.t, client.ProduceSync(s.t.Context(), kgo.StringRecord(value)).FirstErr())
	return func(end kgo.TransactionEndTry) { require.NoError(s.t, client.EndTransaction(s.t.Context(), end)) }
}

// requireRecords compares the committed records with "OFFSET VALUE".
func (s *side) requireRecords(want ...string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	client := s.connect(kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, fmt.Sprintf("%d %s", r.Offset, r.Value)) })
	}
	require.Equal(s.t, want, got)
}

// join returns a member of the group billing that has committed its next record.
func (s *side) join() *kgo.Client {
	member := s.connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(s.t, member.CommitRecords(s.t.Context(), member.PollRecords(s.t.Context(), 1).Records()...))
	return member
}

func (s *side) committed() int64 {
	offsets, err := s.FetchOffsets(s.t.Context(), "billing")
	require.NoError(s.t, err)
	return offsets["orders"][0].At
}

// setConfig replaces what the topic sets itself.
func (s *side) setConfig(config map[string]string) {
	var changes []kadm.AlterConfig
	for key, value := range config {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	altered, err := s.AlterTopicConfigsState(s.t.Context(), changes, "orders")
	require.NoError(s.t, err)
	require.NoError(s.t, altered[0].Err)
}

func (s *side) config() map[string]string {
	described, err := s.DescribeTopicConfigs(s.t.Context(), "orders")
	require.NoError(s.t, err)
	own := map[string]string{}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[c.Key] = c.MaybeValue()
		}
	}
	return own
}

func (s *side) awaitConfig(want map[string]string) {
	require.EventuallyWithT(s.t, func(t *assert.CollectT) { assert.Equal(t, want, s.config()) }, patience, tick)
}

// migration is a node, and a second cpnode as its source. That has the topic orders with the records a and b.
type migration struct {
	*api.Embedded
	t            *testing.T
	ctx          context.Context
	node         *server.Server
	config       server.Config
	source, here *side
	stopSource   func()
}

// durable hides that a store is in memory, which would turn the archive off.
type durable struct {
	objectstore.Store
	archiveDown atomic.Bool
}

func (d *durable) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if d.archiveDown.Load() && strings.Contains(key, "cpnode-archive/") {
		return errors.New("the archive is unavailable")
	}
	return d.Store.Put(ctx, key, body, size)
}

func newMigration(t *testing.T, options ...func(*server.Config)) *migration {
	t.Parallel()
	source := brokertest.StartCluster(t, 1)
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr = "a", filepath.Join(t.TempDir(), "data"), freeAddr(t)
	c.HTTPAddr, c.KafkaAddr, c.Objects = "", freeAddr(t), &durable{Store: objectstore.NewMemory(nil)}
	c.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	c.Kafka.CommitInterval, c.Kafka.InitialRebalanceDelay = time.Millisecond, 0
	c.Kafka.MigrationSourceFile = filepath.Join(t.TempDir(), "source.properties")
	for _, set := range options {
		set(&c)
	}

	m := &migration{t: t, ctx: t.Context(), config: c, source: newSide(t, source.Bootstrap()), stopSource: func() { source.Stop(0) }}
	m.source.create("orders", 2)
	m.source.setConfig(original)
	m.source.write("a", "b")
	m.pointAt(m.source)
	m.startNode()
	return m
}

// copying is for the tests that take seconds. It returns once the copy has caught up.
func copying(t *testing.T, options ...func(*server.Config)) *migration {
	if testing.Short() {
		t.Skip("waits for the controller's intervals")
	}
	m := newMigration(t, options...)
	require.NoError(t, m.start("orders"))
	m.await("the copy catches up", func(s topic) bool { return s.LagRecords == 0 })
	return m
}

func freeAddr(t *testing.T) string {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	return addr
}

func (m *migration) pointAt(source *side) {
	require.NoError(m.t, os.WriteFile(m.config.Kafka.MigrationSourceFile, []byte("bootstrap.servers="+source.addr), 0o600))
}

func (m *migration) startNode() {
	m.config.Registry = prometheus.NewRegistry()
	node, err := server.Start(m.ctx, m.config)
	require.NoError(m.t, err)
	m.t.Cleanup(func() { require.NoError(m.t, node.Close()) })
	require.NoError(m.t, node.WaitReady(m.ctx))
	m.node, m.Embedded, m.here = node, node.Plane(), newSide(m.t, m.config.KafkaAddr)
}

// archive returns the point that it has archived.
func (m *migration) archive() archive.RestoreOptions {
	response, err := m.RunWorker(m.ctx, &api.RunWorkerRequest{Worker: "archiver"})
	require.NoError(m.t, err)
	return archive.RestoreOptions{Objects: m.config.Objects, ToIndex: uint64(response.Totals[0].Value)}
}

func (m *migration) restore(point archive.RestoreOptions) {
	require.NoError(m.t, m.node.Close())
	m.config.Node.DataDir = filepath.Join(m.t.TempDir(), "data")
	_, _, err := archive.Restore(m.ctx, point, m.config.Node.DataDir, raftnode.Peer{ID: "a", Addr: m.config.Node.RaftAddr})
	require.NoError(m.t, err)
	m.startNode()
}

func (m *migration) start(patterns ...string) error {
	_, err := m.StartMigration(m.ctx, &api.StartMigrationRequest{Patterns: patterns})
	return err
}

func (m *migration) requestSwitch(timeout time.Duration, topics ...string) error {
	_, err := m.SwitchMigration(m.ctx, &api.SwitchMigrationRequest{Topics: topics, TimeoutMs: timeout.Milliseconds()})
	return err
}

func (m *migration) switchOrders() {
	require.NoError(m.t, m.requestSwitch(patience, "orders"))
	m.awaitPhase("switched")
}

// holdSwitch leaves a switch pending behind its fence, until the returned function ends a transaction at the source.
func (m *migration) holdSwitch(topics ...string) func(kgo.TransactionEndTry) {
	end := m.source.beginTransaction("held")
	require.NoError(m.t, m.requestSwitch(10*time.Minute, topics...))
	m.await("the switch waits", func(s topic) bool { return s.Waiting == "a transaction is open in orders-0 at the source" })
	require.Equal(m.t, fence, m.source.config())
	return end
}

func (m *migration) revert(r api.RevertMigrationRequest) error {
	r.Topic = "orders"
	_, err := m.RevertMigration(m.ctx, &r)
	return err
}

func (m *migration) finish() error {
	_, err := m.FinishMigration(m.ctx, &api.FinishMigrationRequest{Topics: orders})
	return err
}

func (m *migration) status(topics ...string) *api.MigrationStatusResponse {
	status, err := m.MigrationStatus(m.ctx, &api.MigrationStatusRequest{Topics: topics})
	require.NoError(m.t, err)
	return status
}

func (m *migration) describe() *ops.DescribeTopicResponse {
	described, err := m.DescribeTopic(m.ctx, &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(m.t, err)
	return described
}

type topic = api.MigratingTopic

// await polls the status of orders, which is zero once it is no longer migrated.
func (m *migration) await(what string, ok func(topic) bool) (last topic) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(t *assert.CollectT) {
		last = append(m.status("orders").Topics, topic{})[0]
		assert.True(t, ok(last), "%+v", last)
	}, patience, tick, what)
	return last
}

func (m *migration) awaitPhase(phase string) topic {
	m.t.Helper()
	return m.await("the phase is "+phase, func(s topic) bool { return s.Phase == phase })
}

func (m *migration) metric(name string) float64 {
	families, err := m.config.Registry.Gather()
	require.NoError(m.t, err)
	for _, family := range families {
		if family.GetName() == "cpnode_migration_"+name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}
