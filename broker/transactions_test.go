package broker

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestEndTxnWritesMarkersAndIsRepeatable(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		_, p := startTransactor(t, version)
		require.Equal(t, "Empty", p.describe().State)
		for i, state := range []string{"CompleteCommit", "CompleteAbort", "CompleteCommit"} {
			require.EqualValues(t, 2*i, p.write(0))
			p.write(1)
			open := p.describe()
			require.Equal(t, "Ongoing", open.State)
			require.Equal(t, []kmsg.DescribeTransactionsResponseTransactionStateTopic{{Topic: "t0", Partitions: []int32{0, 1}}},
				open.Topics)
			producers := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t0", Partitions: []int32{0}}}}
			firstOffset := func() int64 {
				return p.ask(producers).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers[0].CurrentTxnStartOffset
			}
			require.EqualValues(t, 2*i, firstOffset())

			commit := state == "CompleteCommit"
			repeat, opposite := p.endRequest(commit), p.endRequest(!commit)
			p.finish(commit)
			require.NoError(t, p.errorOf(repeat))
			require.Equal(t, kerr.InvalidTxnState, p.errorOf(opposite))
			require.Equal(t, state, p.describe().State)
			require.EqualValues(t, -1, firstOffset())
			require.EqualValues(t, 2*i+2, p.highWatermark(1))
		}
	})
}

func TestInitProducerIDFencesAndAborts(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		b, zombie := startTransactor(t, version)
		zombie.write(0)
		zombie.sendOffset(5)
		p := dialLine(t, b.addr).initTransactor(zombie.name, version)
		require.Equal(t, zombie.id, p.id)
		require.Greater(t, p.epoch, zombie.epoch)
		require.Equal(t, kerr.InvalidProducerEpoch, zombie.errorOf(zombie.batchRequest(0, transactionalBit)))
		require.Equal(t, kerr.ProducerFenced, zombie.errorOf(zombie.endRequest(true)))
		p.requireGroupOffset(true, -1)
		require.EqualValues(t, 2, p.write(0), "after the record and its abort marker")

		resume := initRequest(zombie.name)
		resume.ProducerID, resume.ProducerEpoch = zombie.id, zombie.epoch
		require.Equal(t, kerr.ProducerFenced, zombie.errorOf(resume))
		p.finish(true) // in Kafka, the zombie's request would have aborted it
	})
}

// KAFKA-17754: the client gave up on a connection, repeated its EndTxn on another, and began the next transaction.
func TestLateEndTxnDoesNotEndTheNextTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, firstProtocol)
		for range 3 {
			p.write(0)
			abandoned := p
			p = p.on(dialLine(t, b.addr))
			p.finish(true)
			end := p.write(0) + 1
			require.Equal(t, kerr.CoordinatorLoadInProgress, abandoned.errorOf(abandoned.endRequest(true)))
			require.Equal(t, "Ongoing", p.describe().State)
			require.Equal(t, end, p.highWatermark(0))
			b.requireOneEnd(p, false) // this connection added the partition
		}
	})
}

// Flink commits a checkpointed transaction from another process, without InitProducerId.
func TestAnotherConnectionCommits(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		b, p := startTransactor(t, version)
		p.write(0)
		p.finish(true)
		p.write(0)
		other := p.on(dialLine(t, b.addr))
		other.finish(true)
		require.Equal(t, "CompleteCommit", p.describe().State)
		require.NoError(t, dialLine(t, b.addr).errorOf(p.endRequest(true)), "after another restart")
		require.EqualValues(t, 4, p.highWatermark(0))
	})
}

func TestAConnectionRemembersABoundedNumberOfProducers(t *testing.T) {
	var numbers transactionNumbers
	for id := range int64(3 * maxTransactionNumbers) {
		numbers.learn(id, 4, 7)
		number, ok := numbers.of(id, 4)
		require.True(t, ok)
		require.EqualValues(t, 7, number)
		_, ok = numbers.of(id, 5)
		require.False(t, ok, "each epoch numbers its transactions from 0")
	}
	require.Len(t, numbers, maxTransactionNumbers)
}

// beside starts a second broker on the same node.
func (b *countedBroker) beside(t *testing.T, plane ControlPlane, objects objectstore.Store, inlineBytes int) line {
	config := brokerConfig(t)
	config.CommitInterval, config.InlineMaxBytes = time.Millisecond, inlineBytes
	return serveBeside(t, plane, objects, config)
}

func serveBeside(t *testing.T, plane ControlPlane, objects objectstore.Store, config Config) line {
	other, err := New(plane, objects, config)
	require.NoError(t, err)
	t.Cleanup(func() { other.Close() })
	listener := simtime.Listen(t)
	go other.Serve(listener)
	l := dialLine(t, listener.Addr().String())
	l.ask(&kmsg.MetadataRequest{})
	return l
}

// heldPlane holds each commit of records until it is released.
type heldPlane struct {
	*api.Embedded
	held    chan *ops.CommitFileRequest
	release chan struct{}
}

func (p heldPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, options ...api.Option) (*ops.CommitFileResponse, error) {
	p.held <- r
	select {
	case <-p.release:
	case <-ctx.Done():
	}
	return p.Embedded.CommitFile(ctx, r, options...)
}

func TestNoBatchLandsBehindItsMarker(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		b, p := startTransactor(t, version)
		for _, inlineBytes := range []int{0, 64 << 10} {
			plane := heldPlane{b.embedded, make(chan *ops.CommitFileRequest, 1), make(chan struct{})}
			slow := b.beside(t, plane, objectstore.NewMemory(nil), inlineBytes)
			p.write(0)
			late := p.batchRequest(0, transactionalBit)
			slow.send(late)
			require.Equal(t, inlineBytes > 0, (<-plane.held).Bytes != nil)
			p.finish(false)
			end := p.highWatermark(0)
			close(plane.release)
			want := map[protocol]error{firstProtocol: kerr.InvalidTxnState, secondProtocol: kerr.InvalidProducerEpoch}[version]
			require.Equal(t, want, firstError(slow.receive(late)))
			require.Equal(t, end, p.highWatermark(0))
			require.Equal(t, "CompleteAbort", p.describe().State)
		}
	})
}

func TestSequencesOfTheSecondVersionBeginAtZero(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		_, p := startTransactor(t, secondProtocol)
		p.sequences[0] = 3
		require.Equal(t, kerr.NotEnoughReplicas, p.errorOf(p.batchRequest(0, transactionalBit)), "its predecessor may be at another broker")
		require.Equal(t, kerr.OutOfOrderSequenceNumber, p.errorOf(p.batchRequest(0, transactionalBit)))
		require.Equal(t, "Empty", p.describe().State)
	})
}

func TestOffsetsArePendingUntilTheEnd(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, version protocol) {
		_, p := startTransactor(t, version)
		committed := int64(-1)
		for offset, commit := range []bool{false, true, false, true} {
			p.sendOffset(int64(offset))
			p.requireGroupOffset(false, committed)
			_, err := p.groupOffset(true)
			require.Equal(t, kerr.UnstableOffsetCommit, err)
			if committed >= 0 {
				require.Equal(t, kerr.UnstableOffsetCommit,
					p.errorOf(&kmsg.OffsetFetchRequest{Version: 7, Group: "g", RequireStable: true}), "of all topics")
			}
			p.finish(commit)
			if commit {
				committed = int64(offset)
			}
			p.requireGroupOffset(true, committed)
		}
	})
}

func TestTxnOffsetCommitChecksTheMemberIfNamed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		_, p := startTransactor(t, secondProtocol)
		for version, want := range map[int16]error{5: kerr.IllegalGeneration, 6: kerr.GroupIDNotFound} {
			r := p.offsetRequest(5)
			r.Version, r.Generation = version, 1
			require.Equal(t, want, p.errorOf(r), "before the group exists")
		}
		joined := p.ask(&kmsg.JoinGroupRequest{
			Version:                3,
			Group:                  "g",
			SessionTimeoutMillis:   60_000,
			RebalanceTimeoutMillis: 60_000,
			ProtocolType:           "consumer",
			Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
		}).(*kmsg.JoinGroupResponse)
		require.Zero(t, joined.ErrorCode)
		as := func(member string, generation int32) error {
			r := p.offsetRequest(5)
			r.MemberID, r.Generation = member, generation
			return p.errorOf(r)
		}
		require.Equal(t, kerr.UnknownMemberID, as("stranger", joined.Generation))
		require.Equal(t, kerr.IllegalGeneration, as(joined.MemberID, joined.Generation-1))
		p.requireGroupOffset(true, -1)
		require.NoError(t, as(joined.MemberID, joined.Generation), "even before SyncGroup")
		require.NoError(t, as("", -1))

		p.epoch++
		require.Equal(t, kerr.InvalidProducerEpoch, as(joined.MemberID, joined.Generation))
		require.NoError(t, p.errorOf(&kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}),
			"a refused producer does not disturb the group")
	})
}

// Every batch of a commit carries its transactional ID.
func TestLongTransactionalIDsDoNotOverflowACommit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const partitions = 300
		b := startCounted(t, func(node *raftnode.Config, _ *Config) { node.Settings.Limits.EntryBytes = 128 << 10 })
		b.addTopics(t, 1, partitions)
		p := dialLine(t, b.addr).initTransactor(strings.Repeat("\x01", ops.MaxTransactionalIDBytes), secondProtocol)
		r := p.batchRequest(0, transactionalBit)
		for i := int32(1); i < partitions; i++ {
			r.Topics[0].Partitions = append(r.Topics[0].Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: i, Records: r.Topics[0].Partitions[0].Records})
		}
		require.NoError(t, p.errorOf(r))
		require.NotContains(t, b.planeCalls(t), "commit-file REQUEST_TOO_LARGE")
		p.finish(true)
		require.EqualValues(t, 2, p.highWatermark(partitions-1))
	})
}

func TestListTransactionsFilters(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		_, open := startTransactor(t, secondProtocol)
		open.write(0)
		done, idle := open.initTransactor("app-done", secondProtocol), open.initTransactor("idle", secondProtocol)
		done.write(0)
		done.finish(true)
		type request = kmsg.ListTransactionsRequest
		for want, change := range map[string]func(*request){
			"[app app-done idle] []": func(*request) {},
			"[app] []":               func(r *request) { r.StateFilters = []string{"Ongoing"} },
			"[app-done] [Open]":      func(r *request) { r.StateFilters = []string{"CompleteCommit", "Open", "Dead"} },
			"[] [Open]":              func(r *request) { r.StateFilters = []string{"Open"} },
			"[app idle] []":          func(r *request) { r.ProducerIDFilters = []int64{open.id, idle.id} },
			"[idle] []":              func(r *request) { r.DurationFilterMillis = time.Hour.Milliseconds() },
			"[app app-done] []":      func(r *request) { r.TransactionalIDPattern = new("app|app-.*|dle") },
		} {
			r := &request{Version: 2, DurationFilterMillis: -1}
			change(r)
			a := open.ask(r).(*kmsg.ListTransactionsResponse)
			var ids []string
			for _, s := range a.TransactionStates {
				ids = append(ids, s.TransactionalID)
			}
			require.Zero(t, a.ErrorCode)
			require.Equal(t, want, fmt.Sprint(ids, a.UnknownStateFilters))
		}
		require.Equal(t, kerr.InvalidRegularExpression, open.errorOf(&request{Version: 2, TransactionalIDPattern: new("(")}))
		huge := "(?:" + strings.Repeat("ab", 50) + "){1000}"
		require.Equal(t, kerr.InvalidRegularExpression, open.errorOf(&request{Version: 2, TransactionalIDPattern: &huge}))
	})
}

// readOnlyPlane is the control plane of a read-only cluster.
type readOnlyPlane struct{ ControlPlane }

func (readOnlyPlane) ReadOnly() error {
	return ops.Errorf(ops.ClusterReadOnly, "it was restored without a claim")
}

func TestAPIVersionsReportsTheVersionOfTransactions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "a", ClientSoftwareVersion: "1"}
		versions := dialLine(t, startCounted(t).addr).ask(request).(*kmsg.ApiVersionsResponse)
		require.Contains(t, versions.FinalizedFeatures,
			kmsg.ApiVersionsResponseFinalizedFeature{Name: transactionFeature, MinVersionLevel: 2, MaxVersionLevel: 2})
	})
}

func TestAReadOnlyClusterOpensNoTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, secondProtocol)
		l := b.beside(t, readOnlyPlane{b.embedded}, objectstore.NewMemory(nil), 0)
		for _, r := range []kmsg.Request{p.batchRequest(0, transactionalBit), p.addRequest(0), p.addGroupRequest(), p.offsetRequest(1)} {
			require.Equal(t, kerr.PolicyViolation, l.errorOf(r), "%T", r)
		}
		require.Equal(t, "Empty", p.describe().State)
	})
}
