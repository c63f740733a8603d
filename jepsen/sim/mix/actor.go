package mix

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// requestTimeout bounds one attempt.
	requestTimeout = 5 * time.Second
	// retryPause is the time between two attempts.
	retryPause = 250 * time.Millisecond
	// patience bounds the wait for anything. It outlasts the faults, and then the takeover of a table or the lease of a compactor.
	patience = 3 * time.Minute
)

// generation is the actors of one cluster, between its start and its loss.
type generation struct {
	*Mix
	site    Site
	control *api.Client
	http    *http.Client
	suffix  string // of the names of groups, so that each generation reads everything

	ctx     context.Context
	busy    context.Context // ends when the faults are over
	settled context.Context // ends when, after that, all writes have their outcome
	stop    func()
	rest    func() // ends busy
	settle  func() // ends settled

	writers, readers sync.WaitGroup
}

func (m *Mix) newGeneration(ctx context.Context, site Site) *generation {
	config := api.DefaultClientConfig(site.Endpoints...)
	hostnet.Set(&config, site.Network)
	g := &generation{Mix: m, site: site, control: must.Get(api.NewClient(config))}
	g.suffix = fmt.Sprint("-", m.actors)
	g.http = &http.Client{Transport: &http.Transport{DialContext: kafka.DialOver(site.Network)}, Timeout: requestTimeout}
	ctx, cancel := context.WithCancel(ctx)
	g.ctx = ctx
	g.busy, g.rest = context.WithCancel(ctx)
	g.settled, g.settle = context.WithCancel(ctx)
	g.stop = sync.OnceFunc(func() {
		cancel()
		g.writers.Wait()
		g.readers.Wait()
		g.control.Close()
		g.http.CloseIdleConnections()
	})
	m.current = g
	return g
}

// write starts an actor that changes topics. It must end soon after busy.
func (g *generation) write(name string, work func(*actor, context.Context)) {
	g.newActor(name).run(&g.writers, work)
}

// read starts an actor that may wait for settled.
func (g *generation) read(name string, work func(*actor, context.Context)) {
	g.newActor(name).run(&g.readers, work)
}

// actor is one goroutine with its clients.
type actor struct {
	*generation
	name   string
	random *rand.Rand
	// direct sends each request once. It is safe for concurrent use.
	direct *kgo.Client
	admin  *kadm.Client
	close  func()
}

func (g *generation) newActor(name string) *actor {
	g.actors++
	return g.newActorOf(name, 100+g.actors)
}

// fork returns an actor for another goroutine.
func (a *actor) fork(name string) *actor { return a.newActorOf(name, a.random.Uint64()) }

func (g *generation) newActorOf(name string, stream uint64) *actor {
	a := &actor{generation: g, name: name, random: rand.New(rand.NewPCG(g.plan.Seed, stream))}
	a.direct, a.close = a.connect(kgo.RequestRetries(0))
	a.admin = kadm.NewClient(a.direct)
	return a
}

func (a *actor) run(group *sync.WaitGroup, work func(*actor, context.Context)) {
	group.Go(func() {
		defer a.close()
		if err := must.Try(func() { work(a, a.ctx) }); err != nil && a.ctx.Err() == nil {
			a.observer.Fail("%s: %v", a.name, err)
		}
	})
}

// connect returns a client that is also closed when its generation stops. Nothing else ends the retries of an idempotent producer.
func (a *actor) connect(options ...kgo.Opt) (_ *kgo.Client, closeClient func()) {
	client := must.Get(kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(a.site.kafkaAddrs()...), kgo.Dialer(kafka.DialOver(a.site.Network)), kgo.ClientID(a.clientID()),
		kgo.MetadataMinAge(retryPause), kgo.MetadataMaxAge(requestTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
		kgo.RequestTimeoutOverhead(requestTimeout), kgo.ProduceRequestTimeout(requestTimeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
	}, options)...))
	open, end := context.WithCancel(a.ctx)
	closed := make(chan struct{})
	context.AfterFunc(open, func() {
		client.Close()
		close(closed)
	})
	return client, func() {
		end()
		<-closed
	}
}

// clientID names a zone for half of the clients.
func (a *actor) clientID() string {
	if a.chance(50) {
		return a.name
	}
	return a.name + ",diskless_az=" + oneOf(a.random, kafka.Zones[:]...)
}

// erratic moves a client to the network that loses responses and delays requests.
func (a *actor) erratic() kgo.Opt { return kgo.Dialer(kafka.DialOver(a.site.Erratic)) }

// library gives a client the name of one of those that brokers treat in their own way.
func (a *actor) library() kgo.Opt {
	return kgo.SoftwareNameAndVersion(oneOf(a.random, "kgo", "apache-kafka-java", "librdkafka"), "4.0.0")
}

// release limits a client to the versions of a release of Kafka. Those before 2.4 cannot name their library.
func (a *actor) release() kgo.Opt {
	return kgo.MaxVersions(oneOf(a.random, kversion.Stable, kversion.Stable, kversion.V3_7_0, kversion.V2_8_0, kversion.V2_1_0)())
}

// anyBroker may be one that is down, or out of service. It is none that has left, because a step of many requests would then fail for ever.
func (a *actor) anyBroker() *kgo.Broker { return a.direct.SeedBrokers()[a.anyMachine()] }

// anyMachine draws the number of a machine that has not left the cluster.
func (a *actor) anyMachine() int {
	var remaining []int
	for i := range a.direct.SeedBrokers() {
		if !a.site.HasLeft(i) {
			remaining = append(remaining, i)
		}
	}
	return oneOf(a.random, remaining...)
}

func (a *actor) chance(percent int) bool { return a.random.IntN(100) < percent }

// upTo draws a shorter duration.
func (a *actor) upTo(d time.Duration) time.Duration { return time.Duration(a.random.Int64N(int64(d))) }

// goesOn waits for so long on average, and reports whether the faults still come.
func (a *actor) goesOn(average time.Duration) bool {
	return sleep.For(a.busy, a.upTo(2*average)) == nil
}

// attempt runs a step whose requests may fail under faults.
func attempt(ctx context.Context, step func(context.Context)) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	return must.Try(func() { step(ctx) })
}

// insist repeats a step until it succeeds. Its pauses grow, because a wait may take a minute, and each attempt costs real time.
func insist(ctx context.Context, what string, step func(context.Context)) {
	began := time.Now()
	for pause := retryPause; ; pause = min(pause+retryPause/2, 8*retryPause) {
		err := attempt(ctx, step)
		if err == nil {
			return
		}
		must.Hold(time.Since(began) < patience, "waited %s for %s: %w", patience, what, err)
		must.Sleep(ctx, pause)
	}
}
