package read

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const patience = time.Minute

// countingPlane counts the partitions that the control plane is asked for, and the rows that it finds.
type countingPlane struct {
	*api.Embedded
	// missesDeletions has stale reads report a log start of 0, as a node does that has not applied a deletion yet.
	missesDeletions atomic.Bool
	asked, found    atomic.Int64
}

func (p *countingPlane) FindBatches(ctx context.Context, r *ops.FindBatchesRequest, o ...api.Option) (*ops.FindBatchesResponse, error) {
	defer p.asked.Add(int64(len(r.Requests)))
	response, err := p.Embedded.FindBatches(ctx, r, o...)
	if err == nil {
		for i := range response.Responses {
			p.found.Add(int64(len(response.Responses[i].Batches)))
			if len(o) > 0 && p.missesDeletions.Load() {
				response.Responses[i].LogStartOffset = 0
			}
		}
	}
	return response, err
}

// harness is a Reader over a real node and an S3 endpoint. It writes objects as a broker in another zone would.
type harness struct {
	*Reader
	t         *testing.T
	plane     *countingPlane
	bucket    *s3sim.Server
	objects   objectstore.Store
	log       bytes.Buffer
	lag       atomic.Int64 // of the node's clock, in nanoseconds
	revoked   atomic.Uint64
	contended atomic.Bool
	out       atomic.Bool

	topics   map[string]*ops.TopicInfo
	ends     map[ops.LogRef]int64
	objectNo int
}

func newHarness(t *testing.T, cacheBytes int64) *harness {
	bucket, err := s3sim.Start(s3sim.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, bucket.Close()) })
	objects, err := objectstore.OpenS3(t.Context(), bucket.S3Config())
	require.NoError(t, err)
	h := newHarnessOn(t, objects, cacheBytes)
	h.bucket = bucket
	return h
}

// onSimulatedTime runs a test with a harness that has no S3 endpoint. It is for counts that the reader's timers would change if the
// machine were slow: after starveAfter, for example, a partition may take the cache from another.
func onSimulatedTime(t *testing.T, cacheBytes int64, test func(*testing.T, *harness)) {
	simtime.Run(t, func(t *testing.T) { test(t, newHarnessOn(t, objectstore.NewMemory(nil), cacheBytes)) })
}

func newHarnessOn(t *testing.T, objects objectstore.Store, cacheBytes int64) *harness {
	h := &harness{t: t, objects: objects, topics: map[string]*ops.TopicInfo{}, ends: map[ops.LogRef]int64{}}
	h.lag.Store(int64(time.Hour)) // what is written is old, until goLive
	config := raftnode.DefaultConfig()
	config.NodeID, config.RaftAddr, config.DataDir = "a", "127.0.0.1:0", t.TempDir()
	config.Surroundings.Listen, config.Surroundings.Dial = simtime.RaftNetwork(t)
	config.Now = func() time.Time { return time.Now().Add(-time.Duration(h.lag.Load())) }
	node, err := raftnode.Open(config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.Eventually(t, func() bool { return node.Ready() == nil }, patience, time.Millisecond)
	h.plane = &countingPlane{Embedded: api.NewEmbedded(node, api.EmbeddedConfig{})}
	h.Reader = New(h.plane, h.objects, Config{
		CacheBytes: cacheBytes, ResponseBytes: 256 << 20, MaxFetchBytes: 55 << 20, Limits: ops.DefaultLimits(),
		Logs:        h.plane.LogSource(),
		LeaderEpoch: func() int32 { return 0 },
		InService:   func() bool { return !h.out.Load() },
		Logger:      slog.New(slog.NewTextHandler(&h.log, nil)),
	})
	t.Cleanup(h.close)
	return h
}

// close checks that the consumers, which are closed by now, have given everything back.
func (h *harness) close() {
	h.Close()
	require.Zero(h.t, h.cache.tail.inUse()+h.cache.replay.inUse(), "pinned bytes")
	require.LessOrEqual(h.t, h.cached(), h.cache.limit)
	require.Zero(h.t, h.sessionBytes.Load()+h.responseBytes.Load()+h.replays.Load()+h.rows.Load())
	require.Empty(h.t, h.notifier.subscribers)
}

// goLive makes the objects that follow the tail's, however slow the test is.
func (h *harness) goLive() { h.lag.Store(-int64(10 * time.Minute)) }

func (h *harness) cached() int64 {
	h.cache.mu.Lock()
	defer h.cache.mu.Unlock()
	return h.cache.tail.bytes + h.cache.replay.bytes
}

// gets leaves out hedged requests, which depend on the machine's load. TestHedgingIsBounded has their share.
// It counts what was sent: the slower of two requests may be cancelled before the bucket sees it.
func (h *harness) gets() float64 {
	return testutil.ToFloat64(h.metrics.gets) - testutil.ToFloat64(h.metrics.hedged)
}

func (h *harness) create(name string, partitions int32) {
	id := store.TopicID{byte(len(h.topics) + 1), 6: 0x40, 8: 0x80}
	_, err := h.plane.CreateTopics(h.t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: name, NumPartitions: partitions}}})
	require.NoError(h.t, err)
	h.topics[name] = &ops.TopicInfo{TopicID: id, TopicName: name, Partitions: int64(partitions)}
}

func (h *harness) ref(topic string, partition int32) ops.LogRef {
	return ops.LogRef{TopicID: h.topics[topic].TopicID, Partition: partition}
}

// numbered is a batch of one record, whose value begins with its partition and offset, and whose time is 1000 + 10 × offset.
func numbered(partition int32, offset int64, size int) recordbatch.Batch {
	return batchtest.Of(1, func(b *kmsg.RecordBatch) {
		r := kmsg.Record{Value: make([]byte, max(size, 12))}
		binary.BigEndian.PutUint32(r.Value, uint32(partition))
		binary.BigEndian.PutUint64(r.Value[4:], uint64(offset))
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records, b.FirstTimestamp, b.MaxTimestamp = r.AppendTo(nil), 1000+10*offset, 1000+10*offset
	})
}

// write commits one object with so many batches of each partition, and returns its key.
func (h *harness) write(topic string, partitions []int32, batches, size int) string {
	var logs []ops.LogRef
	var all []recordbatch.Batch
	for _, p := range partitions {
		log := h.ref(topic, p)
		for i := range int64(batches) {
			logs, all = append(logs, log), append(all, numbered(p, h.ends[log]+i, size))
		}
	}
	return h.commit(logs, all)
}

func (h *harness) commit(logs []ops.LogRef, batches []recordbatch.Batch) string {
	request := &ops.CommitFileRequest{Format: 1}
	var body []byte
	for i, b := range batches {
		request.Batches = append(request.Batches,
			ops.PlainBatch(logs[i].TopicID, logs[i].Partition, int64(b.Count())).
				At(int64(len(body)), int64(len(b))).Stamped(b.MaxTimestamp()))
		body, h.ends[logs[i]] = append(body, b...), h.ends[logs[i]]+int64(b.Count())
	}
	request.ObjectKey, request.FileSize = h.put(body), int64(len(body))
	_, err := h.plane.CommitFile(h.t.Context(), request)
	require.NoError(h.t, err)
	return request.ObjectKey
}

func (h *harness) put(body []byte) string {
	h.objectNo++
	key := fmt.Sprintf("%06d", h.objectNo)
	require.NoError(h.t, h.objects.Put(h.t.Context(), key, bytes.NewReader(body), int64(len(body))))
	return key
}

// change rewrites an object behind the control plane's back.
func (h *harness) change(key string, change func([]byte) []byte) {
	o, err := h.objects.Stat(h.t.Context(), key)
	require.NoError(h.t, err)
	body, err := objectstore.GetRange(h.t.Context(), h.objects, key, 0, o.Size)
	require.NoError(h.t, err)
	body = change(body)
	require.NoError(h.t, h.objects.Put(h.t.Context(), key, bytes.NewReader(body), int64(len(body))))
}

// merge replaces all rows of each partition by one, in one object.
func (h *harness) merge(topic string, partitions []int32) {
	request := &ops.MergeBatchesRequest{Format: 1}
	var body []byte
	for _, p := range partitions {
		log, at := h.ref(topic, p), len(body)
		found, err := h.plane.Embedded.FindBatches(h.t.Context(), &ops.FindBatchesRequest{FetchMaxBytes: 1 << 30,
			Requests: []ops.FindBatches{{TopicID: log.TopicID, Partition: p, MaxPartitionFetchBytes: 1 << 30}}})
		require.NoError(h.t, err)
		rows := found.Responses[0].Batches
		for _, r := range rows {
			content, err := objectstore.GetRange(h.t.Context(), h.objects, r.ObjectKey, r.ByteOffset, r.ByteSize)
			require.NoError(h.t, err)
			body = append(body, content...)
		}
		request.Batches = append(request.Batches, ops.MergeBatch{TopicID: log.TopicID, Partition: p, FirstBatchID: rows[0].BatchID,
			Replaced: int64(len(rows)), ByteOffset: int64(at), ByteSize: int64(len(body) - at)})
	}
	request.ObjectKey, request.FileSize = h.put(body), int64(len(body))
	merged, err := h.plane.MergeBatches(h.t.Context(), request)
	require.NoError(h.t, err)
	require.Equal(h.t, ops.None, merged.Batches[0].Error)
}

// Resolve and the next four methods implement Client.
func (h *harness) Resolve(_ context.Context, name string, _ store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	switch t := h.topics[name]; {
	case !h.MayRead(name):
		return nil, kerr.TopicAuthorizationFailed.Code
	case t == nil || int64(partition) >= t.Partitions:
		return nil, kerr.UnknownTopicOrPartition.Code
	default:
		return t, 0
	}
}

func (h *harness) Leaders(context.Context) cluster.Leaders { return nil }

func (h *harness) PreferredReplicas(context.Context) func(*ops.TopicInfo, int32) *cluster.Broker {
	return nil
}

func (h *harness) Counter(context.Context) func(*ops.TopicInfo, int) { return nil }

func (h *harness) Stays() bool { return false }

func (h *harness) Relocation(context.Context) func(*ops.TopicInfo, int32) bool { return nil }

func (h *harness) InTheWay() bool        { return h.contended.Load() }
func (h *harness) Gone(store.TopicID)    {}
func (h *harness) MayRead(string) bool   { return h.revoked.Load() == 0 }
func (h *harness) AccessVersion() uint64 { return h.revoked.Load() }

// every is the partitions from one on, in steps, below an end.
func every(from, step, end int32) (all []int32) {
	for p := from; p < end; p += step {
		all = append(all, p)
	}
	return all
}

// client fetches as Java's consumer does, with a session, and checks that each record comes once and in order.
type client struct {
	*Consumer
	h       *harness
	as      Client
	leave   func()
	request kmsg.FetchRequest // of which the topics are filled in for each fetch
	offsets map[place]int64
	moved   map[place]bool
	perPart int32
	bytes   int64
}

type place struct {
	topic     string
	partition int32
}

func (h *harness) client(topic string, partitions []int32) *client {
	gone := make(chan struct{})
	c := &client{Consumer: h.NewConsumer(gone), h: h, as: h, leave: sync.OnceFunc(func() { close(gone) }), request: kmsg.NewFetchRequest(),
		offsets: map[place]int64{}, moved: map[place]bool{}, perPart: 1 << 20}
	c.request.Version = 12
	c.request.MaxWaitMillis = 500
	c.request.MinBytes = 1
	c.request.MaxBytes = 50 << 20
	c.request.SessionEpoch = newSession
	h.t.Cleanup(func() {
		c.leave()
		c.Close()
	})
	return c.assign(topic, partitions)
}

func (c *client) assign(topic string, partitions []int32) *client {
	for _, p := range partitions {
		c.seek(topic, p, 0)
	}
	return c
}

func (c *client) seek(topic string, partition int32, offset int64) {
	c.offsets[place{topic, partition}], c.moved[place{topic, partition}] = offset, true
}

// send makes one fetch, and leaves the offsets where they are.
func (c *client) send() *kmsg.FetchResponse {
	r := c.request
	for at, offset := range c.offsets {
		if r.SessionEpoch <= 0 || c.moved[at] {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: at.topic,
				Partitions: []kmsg.FetchRequestTopicPartition{{
					Partition: at.partition, FetchOffset: offset, PartitionMaxBytes: c.perPart,
				}}})
		}
	}
	clear(c.moved)
	encoded := c.Fetch(c.h.t.Context(), c.as, &r)
	defer encoded.Release()
	response := &kmsg.FetchResponse{Version: r.Version}
	if err := response.ReadFrom(encoded.AppendTo(nil)); err != nil {
		c.h.t.Error(err)
	}
	c.request.SessionID, c.request.ForgottenTopics = response.SessionID, nil
	if response.SessionID != 0 {
		c.request.SessionEpoch++
	} else {
		c.request.SessionEpoch = min(c.request.SessionEpoch, newSession)
	}
	return response
}

// poll makes one fetch, and returns the number of records and the error code of each partition in the response.
func (c *client) poll() (records map[place]int, codes map[place]int16) {
	records, codes = map[place]int{}, map[place]int16{}
	for _, t := range c.send().Topics {
		for _, p := range t.Partitions {
			at := place{t.Topic, p.Partition}
			records[at], codes[at], c.bytes = 0, p.ErrorCode, c.bytes+int64(len(p.RecordBatches))
			for b, rest, ok := recordbatch.Cut(p.RecordBatches); ok; b, rest, ok = recordbatch.Cut(rest) {
				want := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, uint32(p.Partition)), uint64(c.offsets[at]))
				if b.BaseOffset() != c.offsets[at] || !b.Intact() || !bytes.Contains(b[recordbatch.HeaderBytes:min(len(b), 100)], want) {
					c.h.t.Errorf("%v: a wrong batch with offset %d at offset %d", at, b.BaseOffset(), c.offsets[at])
				}
				c.seek(t.Topic, p.Partition, c.offsets[at]+1)
				records[at]++
			}
		}
	}
	return records, codes
}

func (c *client) behind() bool {
	for at, offset := range c.offsets {
		if offset < c.h.ends[c.h.ref(at.topic, at.partition)] {
			return true
		}
	}
	return false
}

// catchUp reads all that was written, without an error. It may be called from any goroutine.
func (c *client) catchUp() {
	for began := time.Now(); c.behind() && !c.h.t.Failed(); {
		_, codes := c.poll()
		for at, code := range codes {
			if code != 0 || time.Since(began) > patience {
				c.h.t.Errorf("%v: error %d at offset %d, after %s", at, code, c.offsets[at], time.Since(began))
				return
			}
		}
	}
}

func catchUp(clients []*client) {
	var all sync.WaitGroup
	for _, c := range clients {
		all.Go(c.catchUp)
	}
	all.Wait()
}
