package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	// startLimit bounds the wait for new clients. The first trial includes the start of the JVM, which is slow on a busy machine.
	startLimit = 3 * time.Minute
	// minClientAge is how long the clients run before a fault. franz-go delays a metadata request until its previous one is 5 s old,
	// which would prolong the pause of a client that has just started.
	minClientAge = 5500 * time.Millisecond
	// faultJitter is the range of the random delay that follows minClientAge. It spans a heartbeat interval of classic groups,
	// because sarama's pause depends on the time until its next heartbeat.
	faultJitter = 3 * time.Second
	// minObservation follows a fault, and includes a heartbeat of every group, so that a rebalance is noticed.
	minObservation = 5 * time.Second
	// slowObservation is how long the bucket is slow.
	slowObservation = 40 * time.Second
	// recoveryLimit ends the observation of clients that do not recover.
	recoveryLimit = 150 * time.Second
	// kafkaRecoveryLimit keeps the trials of Apache Kafka short, since single clients can pause there for a minute. It exceeds the
	// median pause, and can only lower Apache Kafka's figures.
	kafkaRecoveryLimit = 15 * time.Second
	// stopLimit bounds the wait for clients to close, and for the end of a topic.
	stopLimit = 20 * time.Second
)

// failoverTrial is one fault. Each trial has new clients, topics and groups: clients that have survived a fault remain at other brokers,
// so the next fault would miss them.
type failoverTrial struct {
	*failoverBed
	number  int
	victim  victim
	feed    string // the topic that all groups read
	clients []*clientHistory
}

func (bed *failoverBed) runTrial(ctx context.Context, number int, role victimRole) (result trialResult, err error) {
	t := &failoverTrial{failoverBed: bed, number: number, feed: fmt.Sprint("feed-", number)}
	if t.victim, err = bed.victims.choose(ctx, role); err != nil {
		return result, err
	}
	if err := t.nameClients(ctx); err != nil {
		return result, err
	}
	if err := t.createTopics(ctx); err != nil {
		return result, err
	}
	stopFeed, err := bed.startFeed(ctx, t.feed, t.victim.otherZone)
	if err != nil {
		return result, err
	}
	defer stopFeed()
	if err := t.startClients(ctx); err != nil {
		return result, err
	}
	if err := t.checkAim(ctx); err != nil {
		return result, err
	}
	result = trialResult{number: number, victim: role, where: t.victim.name, faultAt: time.Now()}
	if result.clients, err = t.injectFault(ctx); err != nil {
		return result, err
	}
	stopFeed()
	return result, t.finish(ctx, result.clients)
}

// nameClients gives each client a name for which the victim is the coordinator.
func (t *failoverTrial) nameClients(ctx context.Context) error {
	const candidates = 60 // a third of them have the victim as their coordinator
	for _, library := range t.libraries {
		for _, role := range library.roles {
			var names []string
			for i := range candidates {
				names = append(names, fmt.Sprintf("%s-%s-%d-%d", library.name, role, t.number, i))
			}
			var name string
			err := localcluster.Eventually(ctx, "a name that the victim coordinates", func() (bool, error) {
				name = t.firstAtVictim(ctx, role, names...)
				return name != "", nil
			})
			if err != nil {
				return err
			}
			t.clients = append(t.clients, newClientHistory(clientKind{library.name, role}, name, failoverPartitions))
		}
	}
	return nil
}

// firstAtVictim returns a name whose coordinator is the victim, or "". A producer has no coordinator, so any name suits it.
func (t *failoverTrial) firstAtVictim(ctx context.Context, role clientRole, names ...string) string {
	if role == producerRole {
		return names[0]
	}
	find := t.admin.FindGroupCoordinators
	if role == transactionsRole {
		find = t.admin.FindTxnCoordinators
	}
	for _, found := range find(ctx, names...).Sorted() {
		if found.Err == nil && t.victim.listensAt(found.Host, found.Port) {
			return found.Name
		}
	}
	return ""
}

func (t *failoverTrial) topics() []string {
	topics := []string{t.feed}
	for _, c := range t.clients {
		if c.role.writes() {
			topics = append(topics, c.name)
		}
	}
	return topics
}

func (t *failoverTrial) createTopics(ctx context.Context) error {
	configs := map[string]*string{}
	if t.scenario.usesBucket() {
		configs["diskless.latency"] = new(string(viaBucket))
	}
	created, err := t.admin.CreateTopics(ctx, failoverPartitions, -1, configs, t.topics()...)
	if err := errors.Join(err, created.Error()); err != nil {
		return fmt.Errorf("creating topics: %w", err)
	}
	return t.awaitMetadata(ctx, t.topics()...)
}

// startClients returns at a random moment at which all clients are at work.
func (t *failoverTrial) startClients(ctx context.Context) error {
	t.route(t.clients)
	for _, library := range t.libraries {
		for _, c := range t.clients {
			if c.library != library.name {
				continue
			}
			topic := t.feed
			if c.role.writes() {
				topic = c.name
			}
			command := []string{string(c.role), c.name, topic, "client.id=" + c.name + "," + clientID(t.victim.zone)}
			if err := library.send(append(command, t.settingsOf(library.failoverLibrary)...)...); err != nil {
				return err
			}
		}
	}
	began := now()
	if late, err := t.awaitProgress(ctx, t.clients, began, startLimit); err != nil || len(late) > 0 {
		if err == nil {
			err = fmt.Errorf("%s makes no progress before the fault: %s", late[0].name, late[0].errorText())
		}
		return err
	}
	// A client that has only just started still works off its backlog.
	const catchUp = time.Second
	return sleep.For(ctx, max(began+minClientAge-now(), catchUp)+rand.N(faultJitter))
}

// awaitProgress waits until all partitions of the clients have made progress after a time. It returns the clients that have not
// within the limit.
func (t *failoverTrial) awaitProgress(ctx context.Context, clients []*clientHistory, after, limit time.Duration) ([]*clientHistory, error) {
	late := slices.Clone(clients)
	for deadline := now() + limit; ; {
		late = slices.DeleteFunc(late, func(c *clientHistory) bool { return c.progressedAfter(after) })
		mayProgress := slices.ContainsFunc(late, func(c *clientHistory) bool { return !c.isStopped() })
		if !mayProgress || now() > deadline {
			return late, nil
		}
		if err := errors.Join(sleep.For(ctx, failoverInterval), t.checkLibraries()); err != nil {
			return nil, err
		}
	}
}

// checkAim fails unless the victim leads a partition of each topic for its zone, and coordinates each group and transactional ID.
func (t *failoverTrial) checkAim(ctx context.Context) error {
	for _, c := range t.clients {
		if t.firstAtVictim(ctx, c.role, c.name) == "" {
			return fmt.Errorf("the victim is not the coordinator of %s", c.name)
		}
	}
	inZone, err := t.newClient(t.victim.zone)
	if err != nil {
		return err
	}
	defer inZone.Close()
	metadata, err := kadm.NewClient(inZone).Metadata(ctx, t.topics()...)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(metadata.Brokers, func(b kadm.BrokerDetail) bool { return t.victim.listensAt(b.Host, b.Port) })
	if at < 0 {
		return errors.New("the metadata does not list the victim")
	}
	for _, topic := range metadata.Topics {
		if !slices.ContainsFunc(topic.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader == metadata.Brokers[at].NodeID }) {
			return fmt.Errorf("the victim leads no partition of %s", topic.Topic)
		}
	}
	return t.victims.check(ctx)
}

// injectFault observes the clients, and the table if there is one, until they have recovered from the fault.
func (t *failoverTrial) injectFault(ctx context.Context) (results []clientResult, err error) {
	observed := t.clients
	if t.table != nil {
		observed = append(slices.Clone(observed), t.table)
	}
	faultAt, observation := now(), minObservation
	switch t.scenario.fault {
	case faultKill:
		err = t.victims.kill()
	case faultFreeze:
		err = t.victims.freeze()
	case faultSlowBucket:
		t.bucket.SetLatency(slowLatency())
		observation = slowObservation
	}
	if err != nil {
		return nil, err
	}
	limit := recoveryLimit
	if t.scenario.onKafka() {
		limit = kafkaRecoveryLimit
	}
	stuck, err := t.awaitProgress(ctx, observed, faultAt+observation, limit)
	if err == nil && t.scenario.fault == faultFreeze {
		// A client can still be stalled later, by a request to the frozen broker that it sends after its first recovery.
		stuck, err = t.awaitProgress(ctx, observed, now()+minObservation, max(faultAt+recoveryLimit-now(), 2*minObservation))
	}
	end := now()
	for _, c := range observed {
		result := c.observe(faultAt, end)
		result.stuck = slices.Contains(stuck, c)
		results = append(results, result)
	}
	return results, err
}

// finish stops the clients, ends the fault, and adds the counts of records to the clients' results.
func (t *failoverTrial) finish(ctx context.Context, results []clientResult) error {
	for _, library := range t.libraries {
		if err := library.send("stop"); err != nil {
			return err
		}
	}
	if t.scenario.fault == faultSlowBucket {
		t.bucket.SetLatency(s3sim.S3Latency())
	} else if err := t.victims.restart(ctx); err != nil {
		return err
	}
	// Consumers may close beside the next trial. The records of a writer that cannot close are counted as far as it has reported them.
	_ = localcluster.Within(ctx, stopLimit, "the writers to close", func() (bool, error) {
		return !slices.ContainsFunc(t.clients, func(c *clientHistory) bool { return c.role.writes() && !c.isStopped() }), nil
	})
	t.route(nil) // an acknowledgement that arrives after its topic was read would count as a lost record
	var counting errgroup.Group
	for i, c := range t.clients {
		counting.Go(func() (err error) {
			var stored []numberedRecord
			if c.role.writes() {
				if stored, err = t.readTopic(ctx, c.name); err != nil {
					return fmt.Errorf("reading %s: %w", c.name, err)
				}
			}
			c.countRecords(&results[i], stored)
			return nil
		})
	}
	return counting.Wait()
}

// readTopic returns the committed records of a topic. A transaction that a stuck client has left open ends the reading after stopLimit.
func (t *failoverTrial) readTopic(ctx context.Context, topic string) (stored []numberedRecord, _ error) {
	reader, err := t.newClient(t.victim.otherZone, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	var ends kadm.ListedOffsets
	err = localcluster.Within(ctx, stopLimit, "the end offsets", func() (_ bool, err error) {
		ends, err = kadm.NewClient(reader).ListEndOffsets(ctx, topic)
		err = errors.Join(err, ends.Error())
		if kerr.IsRetriable(err) { // Apache Kafka's leaders move back to the restarted broker
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	reading, cancel := context.WithTimeout(ctx, stopLimit)
	defer cancel()
	for unread := ends[topic]; len(unread) > 0 && reading.Err() == nil; {
		for r := range reader.PollFetches(reading).RecordsAll() {
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			number, err := strconv.Atoi(string(r.Value))
			if err != nil {
				return nil, err
			}
			stored = append(stored, numberedRecord{int(r.Partition), number})
		}
	}
	return stored, ctx.Err()
}

// startFeed writes the next number to each partition of a topic in every interval, until stop is called. The producer is not measured.
// It retries quickly, so that the pause of a consumer is the consumer's own.
func (p *peer) startFeed(ctx context.Context, topic, zone string) (stop func(), _ error) {
	producer, err := p.newClient(zone, append(quickRetries(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var feeding sync.WaitGroup
	feeding.Go(func() {
		defer producer.Close()
		for n := 0; sleep.For(ctx, failoverInterval) == nil; n++ {
			for partition := range int32(failoverPartitions) {
				producer.Produce(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(strconv.Itoa(n))}, nil)
			}
		}
	})
	return func() {
		cancel()
		feeding.Wait()
	}, nil
}

// quickRetries are the options of the benchmark's own clients, whose pauses must not add to those that are measured.
func quickRetries() []kgo.Opt {
	const backoff = 100 * time.Millisecond
	return []kgo.Opt{kgo.MetadataMinAge(backoff), kgo.RetryBackoffFn(func(int) time.Duration { return backoff })}
}

// route directs the events of failoverScript to these clients. The events of earlier clients are dropped.
func (bed *failoverBed) route(clients []*clientHistory) {
	byName := map[string]*clientHistory{}
	for _, c := range clients {
		byName[c.name] = c
	}
	bed.current.Store(&byName)
}

func (bed *failoverBed) recordEvent(line string) {
	name, event, _ := strings.Cut(line, " ")
	if c := (*bed.current.Load())[name]; c != nil {
		c.record(now(), event)
	}
}
