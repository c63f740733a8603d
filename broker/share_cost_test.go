package broker

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// meteredBroker is a broker with metrics of its own, on a control plane that a test has wrapped.
type meteredBroker struct {
	*Broker
	addr     string
	registry *prometheus.Registry
}

func startMetered(t *testing.T, plane ControlPlane, bucket objectstore.Store, options ...func(*Config)) *meteredBroker {
	b, config := &meteredBroker{registry: prometheus.NewRegistry()}, brokerConfig(t)
	config.NodeID, config.CommitInterval, config.Registerer = "n0", time.Millisecond, b.registry
	for _, set := range options {
		set(&config)
	}
	var err error
	b.Broker, err = New(plane, bucket, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	l := simtime.Listen(t)
	go b.Serve(l)
	b.addr = l.Addr().String()
	until(t, "the broker is in service", b.brokers.InService)
	return b
}

// Twenty requests arrive during each write, from members in turn. The order leaves the rows scattered.
func TestAcknowledgementsOfManyMembersShareEntries(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const members, partitions, duringWrite = 200, 4, 20
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", partitions)
		plane := gatedPuts{nodes.nodes[0].Embedded, make(chan func(func() error) error)}
		b := startMetered(t, plane, nodes.bucket)
		q := newQueue(t, plane.Embedded, b.Broker, "t0")
		dialLine(t, b.addr).fillEach(partitions, members/partitions)
		all, requests := make([]*queueWorker, members), make([]kmsg.Request, members)
		for i := range all {
			w, offset := q.worker(b.addr), int64(i/partitions)
			w.partitions = []int32{int32(i % partitions)}
			require.Equal(t, fmt.Sprintf("%d-%d x1", offset, offset), w.fetchExactly(1))
			all[members-1-i], requests[members-1-i] = w, w.ackRequest(ackOf(offset, offset, ackAccept))
		}

		before, sent := nodes.nodes[0].node.Status().AppliedIndex, 0
		acknowledge := func(count int) {
			for end := min(sent+count, members); sent < end; sent++ {
				all[sent].send(requests[sent])
			}
			until(t, "they are applied", func() bool {
				return metric(t, b.registry, "cpnode_kafka_share_records_total", "accepted") == sent
			})
		}
		acknowledge(1)
		for answered := 0; answered < members; {
			covered, proceed := sent, make(chan struct{})
			plane.gate <- func(put func() error) error {
				<-proceed
				return put()
			}
			acknowledge(duringWrite)
			close(proceed)
			for ; answered < covered; answered++ {
				require.NoError(t, firstError(all[answered].receive(requests[answered])), "one write covers all earlier requests")
			}
		}
		require.LessOrEqual(t, nodes.nodes[0].node.Status().AppliedIndex-before, uint64(members/10))
	})
}

// fillEach produces one batch to each partition of t0, in one request and so in one object.
func (l line) fillEach(partitions, records int) {
	r, batch := producing("t0", -1), batchtest.Of(records, nil)
	for p := range int32(partitions) {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	require.NoError(l.t, l.errorOf(r))
}

// agedRows is a control plane whose rows were committed an hour ago, so that they are read as a backlog and not as the tail.
type agedRows struct{ *api.Embedded }

func (p agedRows) FindBatches(ctx context.Context, r *ops.FindBatchesRequest, opts ...api.Option) (*ops.FindBatchesResponse, error) {
	response, err := p.Embedded.FindBatches(ctx, r, opts...)
	if err != nil {
		return nil, err
	}
	for _, found := range response.Responses {
		for i := range found.Batches {
			found.Batches[i].LogAppendTimestamp -= time.Hour.Milliseconds()
		}
	}
	return response, nil
}

// The backlog has objects that are too large to be always read whole, each with one batch of every partition.
const backlogObjects, backlogPartitions, backlogBatch = 48, 50, 2500

func TestShareGroupReadsABacklogLikeAConsumerGroup(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: reads a backlog that is larger than the cache")
	}
	for name, cacheBytes := range map[string]int64{"within the cache": 256 << 20, "thrice the cache": 18 << 20} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				nodes := startNodes(t, 1, func(c *raftnode.Config) { c.Settings.InlineBytes = 0 })
				nodes.addTopic(t, "t0", backlogPartitions)
				plane := agedRows{nodes.nodes[0].Embedded}
				getsOf := func(work func(*meteredBroker)) int { // without hedged ones, which depend on time
					b := startMetered(t, plane, nodes.bucket, func(c *Config) {
						c.CacheBytes, c.MemoryBytes, c.MaxRequestBytes = cacheBytes, cacheBytes, 8<<20
					})
					defer b.Close()
					work(b)
					return metric(t, b.registry, "cpnode_kafka_cache_misses_total")
				}
				getsOf(func(b *meteredBroker) {
					l := dialLine(t, b.addr)
					for range backlogObjects {
						l.fillEach(backlogPartitions, backlogBatch)
					}
				})
				consumers := getsOf(func(b *meteredBroker) { consumeBacklog(t, b.addr) })
				members := getsOf(func(b *meteredBroker) { drainBacklog(newQueue(t, plane.Embedded, b.Broker, "t0"), b.addr) })
				t.Logf("GETs of %d objects: %d for consumers, %d for members", backlogObjects, consumers, members)
				require.LessOrEqual(t, members, consumers*12/10)
				require.LessOrEqual(t, members, backlogObjects*3/2, "most objects are read once")
			})
		})
	}
}

// consumeBacklog fetches as a consumer group does whose members have a partition each, and keep in step.
func consumeBacklog(t *testing.T, addr string) {
	var all []line
	for range backlogPartitions {
		all = append(all, dialLine(t, addr))
	}
	for offset := int64(0); offset < backlogObjects*backlogBatch; offset += backlogBatch {
		for p, l := range all {
			r := fetchFrom("t0", int32(p), offset, patience/2)
			r.Topics[0].Partitions[0].PartitionMaxBytes = 1
			require.NotEmpty(t, l.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
		}
	}
}

// drainBacklog is consumeBacklog for a share group.
func drainBacklog(q *queue, addr string) {
	all, acks := make([]*queueWorker, backlogPartitions), make([]kmsg.Request, backlogPartitions)
	for p := range all {
		all[p] = q.worker(addr)
		all[p].partitions = []int32{int32(p)}
	}
	for first := int64(0); first < backlogObjects*backlogBatch; first += backlogBatch {
		last := first + backlogBatch - 1
		for p, w := range all {
			require.Equal(q.t, fmt.Sprintf("%d-%d x1", first, last), w.fetch(1))
			acks[p] = w.ackRequest(ackOf(first, last, ackAccept))
			w.send(acks[p])
		}
		for p, w := range all {
			require.NoError(q.t, firstError(w.receive(acks[p])))
		}
	}
}
