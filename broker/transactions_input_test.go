package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// inEveryVersion calls do with each version of the requests by which a producer works on a transaction.
func (p *transactor) inEveryVersion(do func(r kmsg.Request, name string)) {
	for _, r := range []kmsg.Request{
		p.addRequest(1), p.addGroupRequest(), p.batchRequest(1, transactionalBit), p.offsetRequest(1), p.endRequest(true),
	} {
		if produce, ok := r.(*kmsg.ProduceRequest); ok {
			produce.Topics[0].TopicID = [16]byte{1}
		}
		for s, version := apis[r.Key()], apis[r.Key()].min; version <= s.max; version++ {
			r.SetVersion(version)
			do(r, fmt.Sprintf("%s v%d", s.name, version))
		}
	}
}

func TestAWrongProducerChangesNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		p = p.initTransactor(p.name, firstProtocol)
		p.write(0)
		before := p.describe()
		always := func(e error) func(kmsg.Request) error { return func(kmsg.Request) error { return e } }
		fenced := func(r kmsg.Request) error {
			if key := kmsg.Key(r.Key()); key == kmsg.Produce || key == kmsg.TxnOffsetCommit || r.GetVersion() < 2 {
				return kerr.InvalidProducerEpoch
			}
			return kerr.ProducerFenced
		}
		for what, test := range map[string]struct {
			change func(*transactor)
			want   func(kmsg.Request) error
		}{
			"an empty ID":             {func(p *transactor) { p.name = "" }, always(kerr.InvalidRequest)},
			"a long ID":               {func(p *transactor) { p.name = strings.Repeat("n", 1025) }, always(kerr.InvalidRequest)},
			"an ID that is not UTF-8": {func(p *transactor) { p.name = "\xff" }, always(kerr.InvalidRequest)},
			"an unknown ID":           {func(p *transactor) { p.name = "unknown" }, always(kerr.InvalidProducerIDMapping)},
			"another producer ID":     {func(p *transactor) { p.id++ }, always(kerr.InvalidProducerIDMapping)},
			"no producer ID":          {func(p *transactor) { p.id = -1 }, always(kerr.InvalidProducerIDMapping)},
			"an earlier epoch":        {func(p *transactor) { p.epoch-- }, fenced},
			"a later epoch":           {func(p *transactor) { p.epoch++ }, fenced},
			"no epoch":                {func(p *transactor) { p.epoch = -1 }, fenced},
		} {
			wrong := *p
			test.change(&wrong)
			wrong.inEveryVersion(func(r kmsg.Request, name string) { assert.Equal(t, test.want(r), p.errorOf(r), "%s, %s", what, name) })
		}
		require.Equal(t, before, p.describe())
		require.Zero(t, p.highWatermark(1))
		for call := range b.planeCalls(t) {
			require.NotContains(t, call, ops.InvalidRequest, "a shared request was refused as a whole")
		}
	})
}

func TestInitProducerIDChecksItsInput(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxTransactionTimeout = 0 })
		p := dialLine(t, b.addr).initTransactor("app", firstProtocol)
		type request = kmsg.InitProducerIDRequest
		longest := int32((15 * time.Minute).Milliseconds())
		for name, test := range map[string]struct {
			change func(*request)
			want   error
		}{
			"an empty ID":          {func(r *request) { r.TransactionalID = new("") }, kerr.InvalidRequest},
			"a long ID":            {func(r *request) { r.TransactionalID = new(strings.Repeat("n", 1025)) }, kerr.InvalidRequest},
			"a producer ID alone":  {func(r *request) { r.ProducerID = p.id }, kerr.InvalidRequest},
			"an epoch alone":       {func(r *request) { r.ProducerEpoch = 0 }, kerr.InvalidRequest},
			"no time-out":          {func(r *request) { r.TransactionTimeoutMillis = 0 }, kerr.InvalidTransactionTimeout},
			"too long a time-out":  {func(r *request) { r.TransactionTimeoutMillis = longest + 1 }, kerr.InvalidTransactionTimeout},
			"the longest time-out": {func(r *request) { r.TransactionalID, r.TransactionTimeoutMillis = new("other"), longest }, nil},
			"another epoch":        {func(r *request) { r.ProducerID, r.ProducerEpoch = p.id, 9 }, kerr.ProducerFenced},
			"another epoch, before 4": {func(r *request) { r.Version, r.ProducerID, r.ProducerEpoch = 3, p.id, 9 },
				kerr.InvalidProducerEpoch},
		} {
			r := initRequest("app")
			test.change(r)
			assert.Equal(t, test.want, p.errorOf(r), name)
		}
		require.Equal(t, p.epoch, p.describe().ProducerEpoch)
		self, _ := b.brokers.Self()
		described := p.ask(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				ResourceName: fmt.Sprint(self),
				ConfigNames:  []string{"transaction.max.timeout.ms"},
			}}})
		require.Equal(t, "900000", *described.(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value)
	})
}

func TestRequestsInTheWrongState(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		_, p := startTransactor(t, firstProtocol)
		in := func(version int16, r kmsg.Request) error {
			r.SetVersion(version)
			return p.errorOf(r)
		}
		require.Equal(t, kerr.InvalidTxnState, in(4, p.endRequest(true)))
		require.Equal(t, kerr.InvalidTxnState, in(4, p.endRequest(false)))
		require.Equal(t, kerr.InvalidTxnState, in(5, p.endRequest(true)))
		p.write(0)
		require.Equal(t, kerr.InvalidTxnState, in(10, p.batchRequest(1, transactionalBit)))
		require.Equal(t, kerr.TransactionAbortable, in(11, p.batchRequest(1, transactionalBit)))
		require.Equal(t, kerr.InvalidTxnState, in(3, p.offsetRequest(1)))
		require.Equal(t, kerr.TransactionAbortable, in(4, p.offsetRequest(1)))
		require.Equal(t, kerr.InvalidTxnState, in(11, p.batchRequest(0, 0)), "a plain batch")
		require.Equal(t, kerr.InvalidRecord, in(11, p.batchRequest(0, transactionalBit|controlBit)))
		nameless := p.batchRequest(0, transactionalBit)
		nameless.TransactionID = nil
		require.Equal(t, kerr.TransactionalIDAuthorizationFailed, in(11, nameless))
		require.Equal(t, []string{
			"Topics.Partitions.ErrorCode=OPERATION_NOT_ATTEMPTED",
			"Topics.Partitions.ErrorCode=UNKNOWN_TOPIC_OR_PARTITION",
		}, codesIn(p.ask(p.addRequest(1, 2))))
		require.Equal(t, []int32{0}, p.describe().Topics[0].Partitions)
		require.Equal(t, kerr.TransactionalIDNotFound, p.errorOf(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"unknown"}}))

		p.initTransactor("other", secondProtocol).finish(false) // version 2 may abort nothing
	})
}

func TestATransactionIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: creates 10,000 partitions")
	}
	simtime.Run(t, func(t *testing.T) {
		const half = ops.MaxTransactionPartitions / 2
		b := startCounted(t)
		b.addTopics(t, 3, half)
		p := dialLine(t, b.addr).initTransactor("app", firstProtocol)
		add, offsets := p.addRequest(), p.offsetRequest(0)
		add.Topics, offsets.Topics = nil, nil
		for _, topic := range []string{"t0", "t1", "t2"} {
			partitions, each := make([]int32, half), make([]kmsg.TxnOffsetCommitRequestTopicPartition, half)
			for i := range int32(half) {
				partitions[i], each[i].Partition = i, i
			}
			add.Topics = append(add.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: partitions})
			offsets.Topics = append(offsets.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: topic, Partitions: each})
		}
		require.Equal(t, kerr.PolicyViolation, p.errorOf(add))
		topics := add.Topics
		add.Topics = topics[:2]
		require.NoError(t, p.errorOf(add))
		add.Topics = topics[2:]
		require.Equal(t, kerr.PolicyViolation, p.errorOf(add))
		p.finish(true)
		require.EqualValues(t, 1, p.highWatermark(half-1))

		require.NoError(t, p.errorOf(p.addGroupRequest()))
		require.Equal(t, kerr.InvalidCommitOffsetSize, p.errorOf(offsets))
		all := offsets.Topics
		offsets.Topics = all[:1]
		require.NoError(t, p.errorOf(offsets))
		offsets.Topics = all[1:]
		require.Equal(t, kerr.InvalidCommitOffsetSize, p.errorOf(offsets))
		p.finish(false)
		p.requireGroupOffset(true, -1)
	})
}

// The transcript of Kafka's permissions has no open transaction.
func TestPermissionsOnAnOpenTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		g := startGuarded(t, objectstore.NewMemory(nil))
		admin := dialLine(t, g.addr)
		admin.addTopic("t0")
		admin.addUser("owner", allowing("owner", "write", "transactionalid", "app"), allowing("owner", "write", "topic", "t0"))
		admin.addUser("writer", allowing("writer", "write", "topic", "t0"))
		admin.addUser("watcher", allowing("watcher", "describe", "transactionalid", "app"))
		p := dialAs(t, g.addr, "owner").initTransactor("app", secondProtocol)
		p.write(0)
		require.Len(t, p.describe().Topics, 1)
		require.Equal(t, kerr.GroupAuthorizationFailed, p.errorOf(p.offsetRequest(1)))

		for _, user := range []string{"writer", "watcher"} {
			other := p.on(dialAs(t, g.addr, user))
			other.inEveryVersion(func(r kmsg.Request, name string) {
				assert.Equal(t, kerr.TransactionalIDAuthorizationFailed, other.errorOf(r), "%s, %s", user, name)
			})
			listed := other.ask(&kmsg.ListTransactionsRequest{}).(*kmsg.ListTransactionsResponse).TransactionStates
			require.Equal(t, user == "watcher",
				slices.ContainsFunc(listed, func(s kmsg.ListTransactionsResponseTransactionState) bool {
					return s.TransactionalID == "app"
				}))
			require.Equal(t, user == "watcher", other.describe().State == "Ongoing")
			require.Empty(t, other.describe().Topics)
		}
		p.finish(true)
	})
}
