package compaction

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	readPause = 300 * time.Millisecond
	// stuckAfter is how long fetches may succeed without progress. After the faults it bounds their failures too.
	stuckAfter = 15 * time.Second
)

var isolation = map[bool]kgo.IsolationLevel{true: kgo.ReadCommitted(), false: kgo.ReadUncommitted()}

func (r *round) addRead(read verify.Read) {
	r.record(func(h *verify.History) { h.Reads = append(h.Reads, read) })
}

// take adds a response to a read.
func take(read *verify.Read, p *kgo.FetchPartition) {
	read.LogStart = max(read.LogStart, p.LogStartOffset)
	for _, r := range p.Records {
		read.Next = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		id := -1
		if len(r.Headers) > 0 {
			id, _ = strconv.Atoi(string(r.Headers[0].Value)) // the digest finds a wrong one
		}
		read.Records = append(read.Records, verify.Record{ID: id, Offset: r.Offset, Digest: digest(r)})
	}
}

// scanner sends single fetches to one broker. Unlike a consumer it shows how far a response without records has got.
type scanner struct {
	*kgo.Client
	node string
}

func (r *round) connect(n *localcluster.Node) scanner {
	return scanner{r.newClient(kgo.SeedBrokers(n.KafkaAddr)), n.ID}
}

// fetch goes on with a read, and returns where the broker says that the log ends.
func (s scanner) fetch(ctx context.Context, p partition, read *verify.Read, maxBytes int32) (end int64, err error) {
	request, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.index, read.Next, maxBytes
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	if read.Committed {
		request.IsolationLevel = 1
	}
	response, err := request.RequestWith(ctx, s.SeedBrokers()[0])
	if err != nil || len(response.Topics) == 0 {
		return 0, errors.Join(errors.New("no response for the partition"), err)
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: read.Next, IsolationLevel: isolation[read.Committed]}
	fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	take(read, &fetched)
	read.Next = next
	if errors.Is(fetched.Err, kerr.OffsetOutOfRange) && read.LogStart > next {
		read.Next, fetched.Err = read.LogStart, nil
	}
	if read.Committed {
		return fetched.LastStableOffset, fetched.Err
	}
	return fetched.HighWatermark, fetched.Err
}

// scan reads from an offset to where the log ended at the first response. Under load it gives up at an error.
func (s scanner) scan(ctx context.Context, p partition, from int64, committed bool, phase verify.Phase) verify.Read {
	read := verify.Read{
		Log: p.String(), Reader: "a scan at " + s.node, Committed: committed, From: from, Next: from, Begin: time.Now(), Phase: phase,
	}
	maxBytes, end := []int32{1, 4 << 10, 1 << 20}[rand.N(3)], int64(verify.Unknown)
	for moved, fetches := time.Now(), 0; (end == verify.Unknown || read.Next < end) && read.Stuck == ""; fetches++ {
		const smallFetches = 10
		if fetches == smallFetches {
			maxBytes = 1 << 20
		}
		before := read.Next
		told, err := s.fetch(ctx, p, &read, maxBytes)
		if err == nil && (end == verify.Unknown || told < end) {
			end = told
		}
		if read.Next > before || err == nil && read.Next >= end {
			moved = time.Now()
		} else if err != nil && phase == verify.UnderLoad || sleep.For(ctx, 100*time.Millisecond) != nil {
			break
		} else if time.Since(moved) > stuckAfter && fetches > 2*smallFetches {
			read.Stuck = fmt.Sprintf("the log ends at %d; the last error is %v", end, err)
		}
	}
	read.End = time.Now()
	return read
}

// keepScanning begins at the start, or anywhere, which is mostly inside a gap.
func (r *round) keepScanning(ctx context.Context, n *localcluster.Node) {
	s, ends := r.connect(n), map[partition]int64{}
	defer s.Close()
	for sleep.For(ctx, readPause) == nil {
		p := r.logs[rand.N(len(r.logs))]
		read := s.scan(ctx, p, rand.N(ends[p]+1)*rand.N[int64](2), rand.N(2) == 0, verify.UnderLoad)
		ends[p] = read.Next
		if read.Next > read.From || read.Stuck != "" {
			r.addRead(read)
		}
	}
}

// consume reads a log with a new consumer, until it has reached an offset, fails, or its time is over.
func (r *round) consume(ctx context.Context, p partition, committed bool, end int64, patience time.Duration) (read verify.Read, err error) {
	read = verify.Read{Log: p.String(), Reader: "a consumer", Committed: committed, Begin: time.Now()}
	client := r.newClient(kgo.FetchIsolationLevel(isolation[committed]), kgo.KeepControlRecords())
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// The start is noted here, because the fetch may go to a broker that lags, and names an earlier one.
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, p.topic)
	if start, listed := starts.Lookup(p.topic, p.index); err == nil && (!listed || start.Err != nil) {
		err = errors.Join(errors.New("the log start offset was not listed"), start.Err)
	} else if err == nil {
		read.LogStart = start.Offset
		client.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.topic: {p.index: kgo.NoResetOffset().At(start.Offset)}})
	}
	for err == nil && read.Next < end {
		fetches := client.PollFetches(ctx)
		fetches.EachPartition(func(f kgo.FetchTopicPartition) { take(&read, &f.FetchPartition) })
		err = fetches.Err()
	}
	read.End = time.Now()
	return read, err
}

func (r *round) keepConsuming(ctx context.Context) {
	for sleep.For(ctx, readPause) == nil {
		// The error is ignored, because this read always ends by its timeout.
		if read, _ := r.consume(ctx, r.logs[rand.N(len(r.logs))], rand.N(2) == 0, 1<<62, time.Second); read.Next > 0 {
			r.addRead(read)
		}
	}
}

// readFinal waits for the transactions of failed producers to time out.
func (r *round) readFinal(ctx context.Context) {
	for _, p := range r.logs {
		must.Retry(ctx, "the transactions of "+p.String()+" to end", func() {
			request := p.rowsFrom(r.describe(ctx, p).HighWatermark)
			request.LastStable = true
			found := must.Get(r.Control.FindBatches(ctx, request)).Responses[0]
			must.Hold(found.LastStableOffset == found.HighWatermark, "it is stable up to %d of %d",
				found.LastStableOffset, found.HighWatermark)
		})
	}
	r.readEverywhere(ctx, verify.Final)
}

// readEverywhere reads all logs to their end, from each broker at both isolation levels and with a consumer.
func (r *round) readEverywhere(ctx context.Context, phase verify.Phase) {
	var index uint64
	must.Retry(ctx, "the applied index", func() { index = must.Get(r.Nodes[0].Ask(ctx)).AppliedIndex })
	for _, n := range r.Nodes {
		must.Retry(ctx, "node "+n.ID+" to catch up", func() { must.Get(n.Ask(ctx, api.Stale(), api.MinIndex(index))) })
		s := r.connect(n)
		defer s.Close()
		for _, p := range r.logs {
			for committed := range isolation {
				read := s.scan(ctx, p, 0, committed, phase)
				r.addRead(read)
				end := r.describe(ctx, p).HighWatermark
				must.Hold(read.Next == end, "%s stops before %d", &read, end)
			}
		}
	}
	for _, p := range r.logs {
		if r.history.Logs[p.String()].Retention == 0 { // else it may be overtaken
			read, err := r.consume(ctx, p, true, r.describe(ctx, p).HighWatermark, stuckAfter)
			read.Phase = phase
			if err != nil {
				read.Stuck = err.Error()
			}
			r.addRead(read)
		}
	}
}
