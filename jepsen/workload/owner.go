package workload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	ownedLogs  = 2
	firstOwner = 1000 // its client id
	// keeperWrites is the chance that the one whose records go by time alone writes.
	keeperWrites = 0.4
)

// owner is a client with a topic and objects of its own, which nobody else touches but
// the nodes' workers. It repeats each request until it is answered. So whoever reads
// its part of the history knows what every answer must be.
type owner struct {
	client
	keeps bool          // its records go by time alone
	topic store.TopicID // zero while there is none
	made  int           // topics
	files int
	logs  [ownedLogs]ownedLog
}

// ownedLog is what the owner was told of a partition.
type ownedLog struct {
	start, end int64
	next       int32 // sequence of its producer
}

func newOwner(w *Workload, i int) *owner {
	o := &owner{client: w.client(firstOwner+i, history.GroupObjects), keeps: i == w.config.Owners}
	o.insists = true
	return o
}

// run works until the run ends, and leaves nothing unanswered.
func (o *owner) run(ctx context.Context) {
	for o.rests(ctx) {
		o.step(ctx)
	}
}

func (o *owner) step(ctx context.Context) {
	if o.topic.IsZero() {
		o.create(ctx)
		return
	}
	if o.keeps {
		o.keep(ctx)
		return
	}
	switch p := o.random.IntN(100); {
	case p < 50:
		o.commit(ctx)
	case p < 63:
		o.read(ctx)
	case p < 68:
		o.look(ctx)
	case p < 74:
		o.deleteRecords(ctx)
	case p < 81:
		o.prune(ctx)
	case p < 85:
		o.retain(ctx)
	case p < 88:
		o.advance(ctx)
	case p < 91:
		o.purge(ctx)
	case p < 95:
		o.fence(ctx)
	case o.mayDelete():
		o.delete(ctx)
	}
}

// keep writes, or looks at what is left.
func (o *owner) keep(ctx context.Context) {
	if o.chance(keeperWrites) {
		o.commit(ctx)
		return
	}
	send(ctx, &o.client, api.ControlPlane.GetLogInfo, o.logInfo())
}

func (o *owner) logInfo() *ops.GetLogInfoRequest {
	return &ops.GetLogInfoRequest{Requests: refs(o.topic, ownedLogs)}
}

// refs are the first n partitions of a topic.
func refs(topic store.TopicID, n int32) (all []ops.LogRef) {
	for p := range n {
		all = append(all, ops.LogRef{TopicID: topic, Partition: p})
	}
	return all
}

func (o *owner) create(ctx context.Context) {
	o.made++
	config := map[string]string{"retention.bytes": fmt.Sprint((20 + o.random.IntN(20)) * maxSize)}
	if o.keeps {
		config = map[string]string{"retention.ms": fmt.Sprint(o.load.config.Keep.Milliseconds())}
	}
	o.logs = [ownedLogs]ownedLog{}
	o.topic = store.TopicID{0x0a, byte(o.id - firstOwner), 6: 0x40, 8: 0x80, 14: byte(o.made >> 8), 15: byte(o.made)}
	send(ctx, &o.client, api.ControlPlane.CreateTopics, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{
		TopicID: o.topic, TopicName: fmt.Sprintf("owned-%d", o.id), NumPartitions: ownedLogs, Config: config,
	}}})
}

// OwnedPrefix is what the keys of the owners' objects begin with.
const OwnedPrefix = "owned/"

// key is an object key that was never used before.
func (o *owner) key() string {
	o.files++
	return fmt.Sprintf("%s%d/%06d", OwnedPrefix, o.id, o.files)
}

// commit puts an object with a batch of each partition into the store, and commits it.
func (o *owner) commit(ctx context.Context) {
	q := &ops.CommitFileRequest{ObjectKey: o.key(), Format: 1, UploaderBrokerID: int32(o.id)}
	for p := range int32(ownedLogs) {
		records := 1 + o.random.Int32N(maxRecords)
		b := ops.PlainBatch(o.topic, p, int64(records)).At(q.FileSize, 1+o.random.Int64N(maxSize)).Stamped(time.Now().UnixMilli())
		b.TimestampType = int8(p) // the second gets the leader's time
		if p == 0 {
			l := &o.logs[p]
			b = b.From(int64(o.id), 0, l.next)
			l.next += records
		}
		q.Batches = append(q.Batches, b)
		q.FileSize += b.ByteSize
	}
	if err := o.load.config.Objects.Put(ctx, q.ObjectKey,
		bytes.NewReader(history.ObjectBytes(q.ObjectKey, q.FileSize)), q.FileSize); err != nil {
		return // the run ends
	}
	answer := send(ctx, &o.client, api.ControlPlane.CommitFile, q)
	if answer == nil {
		return
	}
	for i := range answer.Batches {
		o.logs[i].end += q.Batches[i].LastOffset + 1
	}
}

// read reads a partition from its start, and the objects of some of the batches that it
// finds: they must be there as long as batches refer to them.
func (o *owner) read(ctx context.Context) {
	p, l := o.anyLog()
	answer := send(ctx, &o.client, api.ControlPlane.FindBatches, findAll(ops.LogRef{TopicID: o.topic, Partition: p}, l.start))
	if answer == nil {
		return
	}
	found := answer.Responses[0]
	l.start = max(l.start, found.LogStartOffset)
	const looked = 3
	for range min(looked, len(found.Batches)) {
		o.readObject(ctx, &found.Batches[o.random.IntN(len(found.Batches))])
	}
}

// findAll asks for all batches of a partition from an offset on.
func findAll(log ops.LogRef, from int64) *ops.FindBatchesRequest {
	return &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, Requests: []ops.FindBatches{findFrom(log, from)}}
}

func (o *owner) readObject(ctx context.Context, b *ops.FoundBatch) {
	r := &history.Record{Group: o.group, Client: o.id, Op: history.ReadObject,
		Request: history.Encode(b), Invoke: o.load.recorder.Now(), Outcome: history.OK}
	answer := history.Object{}
	if body, err := o.load.config.Objects.Get(ctx, b.ObjectKey); err == nil {
		data, err := io.ReadAll(body)
		body.Close()
		answer = history.Object{Found: err == nil, Size: int64(len(data)), Sum: history.ObjectSum(data)}
	}
	r.Response, r.Return = history.Encode(&answer), o.load.recorder.Now()
	o.load.recorder.Add(r)
}

// look asks how things are, in one of the ways there are.
func (o *owner) look(ctx context.Context) {
	switch o.random.IntN(3) {
	case 0:
		send(ctx, &o.client, api.ControlPlane.GetLogInfo, o.logInfo())
	case 1:
		send(ctx, &o.client, api.ControlPlane.DescribeTopic, &ops.DescribeTopicRequest{TopicID: o.topic})
	default:
		send(ctx, &o.client, api.ControlPlane.GetProducerState, &ops.GetProducerStateRequest{Requests: refs(o.topic, 1)})
	}
}

func (o *owner) deleteRecords(ctx context.Context) {
	p, l := o.anyLog()
	to := l.start + o.random.Int64N(l.end-l.start+1)
	answer := send(ctx, &o.client, api.ControlPlane.DeleteRecords,
		&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: o.topic, Partition: p, Offset: to}}})
	if answer != nil {
		l.start = max(l.start, answer.Responses[0].LogStartOffset)
	}
}

func (o *owner) anyLog() (int32, *ownedLog) {
	p := o.random.Int32N(ownedLogs)
	return p, &o.logs[p]
}

// prune says that tiered storage holds a part.
func (o *owner) prune(ctx context.Context) {
	p, l := o.anyLog()
	highest := l.start + o.random.Int64N(l.end-l.start+1) - 1
	answer := send(ctx, &o.client, api.ControlPlane.PruneDisklessLogs, &ops.PruneDisklessLogsRequest{
		Requests: []ops.PruneLog{{TopicID: o.topic, Partition: p, HighestRemoteOffset: highest}}, MaxBatches: 3,
	})
	if answer != nil {
		l.start = max(l.start, answer.Responses[0].LogStartOffset)
	}
}

func (o *owner) retain(ctx context.Context) {
	answer := send(ctx, &o.client, api.ControlPlane.EnforceRetention, &ops.EnforceRetentionRequest{
		Requests:             []ops.EnforceRetention{{TopicID: o.topic, Partition: 1, RetentionBytes: 10 * maxSize, RetentionMs: -1}},
		MaxBatchesPerRequest: 5,
	})
	if answer != nil {
		o.logs[1].start = max(o.logs[1].start, answer.Responses[0].LogStartOffset)
	}
}

// advance says where tiered storage begins.
func (o *owner) advance(ctx context.Context) {
	send(ctx, &o.client, api.ControlPlane.AdvanceCrossTierLogStart, &ops.AdvanceCrossTierLogStartRequest{
		Requests: []ops.AdvanceLogStart{{TopicID: o.topic, RemoteLogStartOffset: o.logs[0].start}},
	})
}

func (o *owner) purge(ctx context.Context) {
	send(ctx, &o.client, api.ControlPlane.PurgeDeletedLogs, &ops.PurgeDeletedLogsRequest{MaxBatches: 10})
}

// fence asks whether an object that was never committed may be deleted, and commits it
// all the same, which must be refused.
func (o *owner) fence(ctx context.Context) {
	key := o.key()
	send(ctx, &o.client, api.ControlPlane.IsSafeToDeleteFile, &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: true})
	late := ops.PlainBatch(o.topic, 1, 1).At(0, 100)
	send(ctx, &o.client, api.ControlPlane.CommitFile,
		&ops.CommitFileRequest{ObjectKey: key, Format: 1, FileSize: 100, Batches: []ops.CommitBatch{late}})
}

// delete deletes the topic, whose name is free then.
func (o *owner) delete(ctx context.Context) {
	send(ctx, &o.client, api.ControlPlane.DeleteTopics, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{o.topic}})
	send(ctx, &o.client, api.ControlPlane.GetLogInfo, &ops.GetLogInfoRequest{Requests: refs(o.topic, 1)})
	o.topic = store.TopicID{}
}
