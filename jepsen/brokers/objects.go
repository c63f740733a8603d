package brokers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// vanishing are settings with which objects go while a state that is behind still names them, and
// nobody has them in memory.
var vanishing = []string{
	"--merge.interval.ms", "1000", "--merge.min.age.ms", "1000", "--retention.enforcement.interval.ms", "1000",
	"--topic.purger.interval.ms", "1000", "--file.cleaner.interval.ms", "1000", "--file.cleaner.retention.period.ms", "1000",
	"--fetch.cache.max.bytes", "0", "--topic.undelete.window.ms", "0",
}

const (
	keptTopic    = "kept"
	trimmedTopic = "trimmed" // its records are deleted
	agedTopic    = "aged"    // its records go by time
	agedFor      = 10 * time.Second

	followedPartitions = 2
	followerStays      = 3 * time.Second // at one broker
	behind             = 5 * time.Second
	changesWhileBehind = 8
)

var followedTopics = []string{keptTopic, trimmedTopic, agedTopic}

// objects has a follower's state 5 s behind, while records are merged, deleted and cleaned up and a topic
// is made again and again. Readers change brokers all the time.
func (r *running) objects(ctx context.Context) {
	r.whileFollowed(ctx, []kafka.Writing{{Name: "writer", Every: 2 * franzGoInterval}})
}

// followed is the target of the workloads objects and small.
type followed struct {
	*running
	reborn rebirths
}

// Meet implements runner.Target. Records and a topic are deleted just before the fault.
func (f *followed) Meet(ctx context.Context, fault string) {
	f.brokerIDs(ctx) // waits for all brokers
	f.trim(ctx)
	f.reborn.again(ctx)
	f.Inject(ctx, fault)
}

// whileFollowed injects all faults while each topic has such writers, and readers.
func (r *running) whileFollowed(ctx context.Context, kinds []kafka.Writing) {
	var writers []*kafka.Writer
	for _, name := range followedTopics {
		topic := history.Topic{Name: name, Partitions: followedPartitions}
		if name == agedTopic {
			topic.RetentionMs = agedFor.Milliseconds()
		}
		r.createTopic(ctx, topic)
		for _, what := range kinds {
			what.Name, what.Topic = what.Name+"-of-"+name, name
			writers = append(writers, must.Get(r.clients.Write(what)))
		}
	}
	readers := r.follow()
	r.InjectAll(ctx, &followed{r, rebirths{run: r}})
	var err error
	for _, w := range writers {
		err = errors.Join(err, patiently(ctx, w.Stop))
	}
	for _, reader := range readers {
		err = errors.Join(err, must.Try(func() { r.awaitEnd(ctx, reader) }), patiently(ctx, reader.stop))
	}
	must.Do(err)
}

// reader reads the topics without a group.
type reader struct {
	name string
	next func(topic string, partition int32) int64
	stop func(context.Context) error
}

// follow starts a reader of each client that is installed.
func (r *running) follow() (readers []reader) {
	zones := localcluster.IDs(r.Nodes)
	f := r.clients.Follow(kafka.Following{
		Name: "franz-go", Topics: followedTopics, Partitions: followedPartitions, Zones: zones, Stays: followerStays,
	})
	readers = append(readers, reader{"franz-go", f.Next, func(context.Context) error { f.Stop(); return nil }})
	if r.runtimes.HasJava() {
		args := append([]string{r.bootstrapList(), strings.Join(followedTopics, ","), fmt.Sprint(followedPartitions)}, zones...)
		j := r.startForeign("java", r.runtimes.Java("Reader", args...))
		readers = append(readers, reader{"java", j.readUpTo, j.Stop})
	}
	return readers
}

// fallBehind has a follower's state 5 s behind for a while.
func (f *followed) fallBehind(ctx context.Context) {
	leader := must.Get(f.Cluster.Leader(ctx))
	late := f.any()
	for late == leader {
		late = f.any()
	}
	f.slowWhile(ctx, "state 5 s behind", late, cluster.Delays{Apply: behind}, func() {
		for i := range changesWhileBehind {
			must.Sleep(ctx, f.between(0, 2*time.Second))
			switch i % 4 {
			case 1:
				f.readAfresh(ctx, late)
			case 3:
				f.reborn.again(ctx)
			default:
				f.trim(ctx)
			}
		}
	})
}

// readAfresh reads everything at one broker, whose state names objects that are gone.
func (r *running) readAfresh(ctx context.Context, at *localcluster.Node) {
	f := r.clients.Follow(kafka.Following{
		Name: "new reader", Topics: followedTopics, Partitions: followedPartitions, Zones: []string{at.ID}, Stays: time.Hour,
	})
	defer f.Stop()
	r.awaitEnd(ctx, reader{name: f.Name, next: f.Next})
}

// trim deletes some of the records of a partition.
func (r *running) trim(ctx context.Context) {
	starts, ends, err := r.admin.Ends(ctx, trimmedTopic)
	must.Do(err)
	p := r.Random.Int32N(followedPartitions)
	must.Do(r.admin.DeleteRecords(ctx, trimmedTopic, p, starts[p]+r.Random.Int64N(ends[p]-starts[p]+1)))
}

// awaitEnd waits until a reader has come to where the topics end now, but for what is deleted meanwhile.
func (r *running) awaitEnd(ctx context.Context, of reader) {
	ends := map[string]map[int32]int64{}
	for _, topic := range followedTopics {
		var err error
		_, ends[topic], err = r.admin.Ends(ctx, topic)
		must.Do(err)
	}
	for _, topic := range followedTopics {
		for p, end := range ends[topic] {
			must.Await(ctx, fmt.Sprintf("%s to read %s/%d up to %d", of.name, topic, p, end), func() bool {
				if of.next(topic, p) >= end {
					return true
				}
				starts, _, err := r.admin.Ends(ctx, topic)
				must.Do(err)
				return starts[p] >= end
			})
		}
	}
}
