package tables

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The faults in this file freeze the table's broker at a request to the bucket, and wake it when another one has gone on with the table.

func putsMetadata(r s3sim.Request) bool {
	return r.Method == http.MethodPut && strings.HasSuffix(r.Key, ".metadata.json")
}

// readsData is true only of a merge or a rewrite, as long as the checker does not read.
func readsData(r s3sim.Request) bool {
	return r.Method == http.MethodGet && strings.HasSuffix(r.Key, ".parquet")
}

// after matches the requests for the metadata file that follow one that first matches.
func after(first func(s3sim.Request) bool) func(s3sim.Request) bool {
	var seen atomic.Bool
	return func(r s3sim.Request) bool {
		seen.CompareAndSwap(false, first(r))
		return seen.Load() && putsMetadata(r)
	}
}

// stallRound wakes a broker that is about to commit rows that the table has by then.
func (s *scenario) stallRound(ctx context.Context) { s.stall(ctx, putsMetadata, func(string) {}) }

// stallPass wakes a broker that is about to commit merged files, and so no offsets that could give it away.
func (s *scenario) stallPass(ctx context.Context) { s.stall(ctx, after(readsData), func(string) {}) }

// stallRead wakes a broker that is about to merge a file that has been merged and deleted by then.
func (s *scenario) stallRead(ctx context.Context) {
	s.stall(ctx, readsData, func(key string) {
		s.awaitGone(ctx, paths{key[strings.LastIndex(key, "/data/")+1:]: true})
	})
}

// stall calls meanwhile with the key of the request, once the broker has been overtaken.
func (s *scenario) stall(ctx context.Context, at func(s3sim.Request) bool, meanwhile func(key string)) {
	victim := s.followingWriter(ctx)
	var key atomic.Pointer[string]
	release := make(chan struct{})
	s.Bucket.SetHook(func(r s3sim.Request) (f s3sim.Fault) {
		isFirst := at(r) && key.CompareAndSwap(nil, &r.Key)
		// The broker repeats a put that has timed out while it was frozen.
		if held := key.Load(); isFirst || (held != nil && r.Key == *held && r.Method == http.MethodPut) {
			f.Stall = release
		}
		return f
	})
	defer s.Bucket.SetHook(nil)
	must.RetryWithin(ctx, longPatience, "the request", func() { must.Hold(key.Load() != nil, "no broker has made it") })
	must.Do(victim.Pause())
	s.Say("  broker %s is frozen at %s", victim.ID, path.Base(*key.Load()))
	s.overtake(ctx, victim, func() { meanwhile(*key.Load()) })
	must.Do(victim.Resume())
	// A node that has just woken may know no leader, and a commit that fails for that reason shows nothing.
	must.Retry(ctx, "the broker to reach the leader", func() { must.Get(victim.Ask(ctx)) })
	must.Do(victim.AwaitReady(ctx))
	close(release)
	// It commits again only when it has finished what it was doing.
	must.Await(ctx, "the broker to take its table back", func() bool { return s.describe(ctx).Writer == victim.ID })
	s.counts[overtakenBrokers]++
	s.check(ctx)
}

// followingWriter returns the table's broker, on a node that does not lead. A former leader would not get its commit into the log.
func (s *scenario) followingWriter(ctx context.Context) (writer *localcluster.Node) {
	must.Retry(ctx, "a writer that follows", func() {
		// A broker that has just come back takes its table within seconds.
		before := s.describe(ctx)
		must.Sleep(ctx, window/2)
		must.Hold(s.describe(ctx).Writer == before.Writer, "the table has moved")
		writer = s.Cluster.Node(before.Writer)
		must.Hold(writer != nil, "broker %s has left", before.Writer)
		if must.Get(s.Cluster.Leader(ctx)) == writer {
			must.Get(s.Control.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: s.Cluster.Others(writer)[0].ID}))
		}
	})
	return writer
}

// overtake waits until another broker has committed a record of the quiet partition, and then calls meanwhile. The frozen broker
// knows nothing of that partition, so its late commit would lose the row for good.
func (s *scenario) overtake(ctx context.Context, victim *localcluster.Node, meanwhile func()) {
	others := s.Cluster.Others(victim)
	all := s.Control
	defer func() { s.Control = all }()
	s.Control = must.Get(api.NewClient(api.DefaultClientConfig(others[0].URL(), others[1].URL())))
	defer s.Control.Close()
	must.Await(ctx, "another broker to commit", func() bool { return s.describe(ctx).Writer != victim.ID })

	producer := newKafkaClient([]string{others[0].KafkaAddr})
	defer producer.Close()
	key := fmt.Append(nil, "quiet-", s.counts[overtakenBrokers])
	record := &kgo.Record{Partition: quietPartition, Key: key, Value: s.values.next(16)}
	bounded, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	must.Do(producer.ProduceSync(bounded, record).FirstErr())
	must.Await(ctx, "the row of the quiet partition", func() bool { return offsetsOf(s.describe(ctx))[quietPartition] > record.Offset })
	meanwhile()
}
