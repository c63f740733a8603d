package transactions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The copiers in other languages have the same settings.
const (
	copierClientID       = "copier"
	copierTimeout        = 6 * time.Second // of a transaction
	copierRequestTimeout = 3 * time.Second
	copierSession        = 4 * time.Second
	recordsPerTxn        = 3
	abortChance          = 0.2
	largeChance          = 0.1                   // of a record, which then goes to the bucket
	openFor              = 80 * time.Millisecond // between a transaction's writes and its end
	fetchBytes           = 8000
)

// copier copies the source to the sink exactly once, as a member of the round's group.
type copier struct {
	id     string // transactional
	freeze func() (thaw func())
	stop   func()
}

// startOwnCopiers starts the copiers that run in this process.
func (r *round) startOwnCopiers(ctx context.Context) {
	r.startFranzGo(ctx, "franz-go-v1", kgo.MaxVersions(kversion.V3_7_0()))
	r.startFranzGo(ctx, "franz-go-v2")
	r.startImpatient(ctx)
}

// awaitCommits waits until each copier has committed another transaction.
func (r *round) awaitCommits(ctx context.Context) {
	before := r.snapshot()
	for _, c := range r.copiers {
		must.Await(ctx, c.id+" to commit", func() bool { return r.snapshot()[c.id+commits] > before[c.id+commits] })
	}
}

// openLog opens the file for a copier's errors.
func (r *round) openLog(id string) *os.File {
	return must.Get(os.OpenFile(filepath.Join(r.logDir, id+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
}

type franzGo struct {
	*round
	id      string
	options []kgo.Opt
	number  int        // of the last transaction
	frozen  sync.Mutex // is held to stop the copier before the end of a transaction
}

func (r *round) startFranzGo(ctx context.Context, id string, options ...kgo.Opt) {
	f := &franzGo{round: r, id: id, options: append(options,
		kgo.SeedBrokers(r.bootstrap...), kgo.Dialer(r.dial), kgo.ClientID(copierClientID), kgo.MetadataMinAge(250*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RequestTimeoutOverhead(copierRequestTimeout),
		kgo.TransactionalID(id), kgo.TransactionTimeout(copierTimeout), kgo.ProduceRequestTimeout(copierRequestTimeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ConsumerGroup(r.name), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(copierSession), kgo.RebalanceTimeout(copierTimeout),
		kgo.HeartbeatInterval(300*time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(fetchBytes),
	)}
	r.startCopier(ctx, id, &f.frozen, f.copyAll)
}

// startCopier runs one life of a client in this process after the other. Each ends with its first error.
func (r *round) startCopier(ctx context.Context, id string, frozen *sync.Mutex, live func(context.Context)) {
	log := r.openLog(id)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer log.Close() //nolint:errcheck // only for debugging
		for sleep.For(ctx, openFor) == nil {
			err := must.Try(func() { live(ctx) })
			if ctx.Err() == nil {
				fmt.Fprintln(log, time.Now().Format(time.TimeOnly), err)
				r.count(id + failures)
			}
		}
	})
	r.copiers = append(r.copiers, copier{id, func() func() { frozen.Lock(); return frozen.Unlock }, func() { cancel(); running.Wait() }})
}

// copyAll is the life of one client, until its first error.
func (f *franzGo) copyAll(ctx context.Context) {
	session := must.Get(kgo.NewGroupTransactSession(f.options...))
	defer session.Close()
	// The epoch comes before the offsets. Otherwise a restore between the two would leave the client ahead and not fenced.
	_, _, err := session.Client().ProducerID(ctx)
	must.Do(err)
	session.Client().AddConsumeTopics(f.source.name)
	for {
		fetches := session.PollRecords(ctx, recordsPerTxn)
		must.Do(fetches.Err())
		f.copy(ctx, session, fetches.Records())
		must.Sleep(ctx, f.rest)
	}
}

func (f *franzGo) copy(ctx context.Context, session *kgo.GroupTransactSession, records []*kgo.Record) {
	f.number++
	txn := verify.Commit{Txn: fmt.Sprint(f.id, ".", f.number), ID: f.id, Group: f.name, Records: len(records)}
	var copies []*kgo.Record
	for _, r := range records {
		value := copyOf(txn.Txn, r.Partition, string(r.Value))
		if rand.Float64() < largeChance {
			value = append(value, kafka.Ballast(kafka.LargeBytes)...)
		}
		copies = append(copies, &kgo.Record{Topic: f.sink.name, Partition: rand.N(f.sink.partitions), Value: value})
	}
	must.Do(session.Begin())
	// Without this, records that are in flight would outlive a cancelled context.
	defer kafka.CloseWhenDone(ctx, session.Close)()
	must.Do(session.ProduceSync(ctx, copies...).FirstErr())
	txn.Since = now()
	must.Sleep(ctx, openFor)
	f.frozen.Lock()
	txn.At = now()
	f.frozen.Unlock()
	wanted := rand.Float64() >= abortChance
	if wanted {
		f.committing(txn)
	}
	if must.Get(session.End(ctx, kgo.TransactionEndTry(wanted))) {
		f.committed(txn.Txn, now())
		f.count(f.id + commits)
	} else {
		f.count(f.id + aborts)
	}
}
