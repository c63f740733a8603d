package mix

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The versions that a socketProducer sends. They are the last whose responses have no tagged fields in their headers.
const (
	socketAPIVersionsVersion = 3
	socketProduceVersion     = 8
)

// Shutdown is a clean stop of one broker.
type Shutdown struct {
	// Broker is an index of Site.Brokers.
	Broker int
	// Stop returns when the process has exited, and AwaitRestart when the whole cluster serves again.
	Stop, AwaitRestart func()
	// KeepsQuorum says that the control plane runs while the process is down.
	KeepsQuorum bool
	// HasOutage means that the broker cannot store records while it stops. Otherwise the cluster has no fault.
	HasOutage bool
	// NeedsBucket sends all records through the bucket.
	NeedsBucket bool
}

// ProduceDuringShutdown has producers without idempotence write to a broker until it has stopped. None of them can repeat a record
// safely. So the broker must store every record with acks=0 that was sent before its client saw the connection end, and must respond to
// every other request that it stores. An outage excuses only the loss of records with acks=0.
func (m *Mix) ProduceDuringShutdown(ctx context.Context, site Site, s Shutdown) {
	g := m.newGeneration(ctx, site)
	defer m.Stop()
	a := g.newActor("the check of a shutdown")
	defer a.close()
	latency := oneOf(a.random, "", "", "bucket")
	if s.NeedsBucket {
		latency = "bucket"
	}
	t := a.createTopic(ctx, Topic{Name: "shutdown" + g.suffix, Partitions: 2, Format: PlainJSON, Latency: latency})
	addr := site.Brokers[s.Broker].Addr
	insist(ctx, "a first record at "+addr, func(ctx context.Context) {
		must.Do(a.submit(ctx, a.direct.SeedBrokers()[s.Broker], a.newPlainBatch(partition{t, 0}, false)))
	})
	for i, acks := range []int16{0, 0, oneOf[int16](a.random, 0, 1), -1} {
		g.write(fmt.Sprint("socket-producer-", i), func(p *actor, ctx context.Context) {
			p.produceOnSockets(ctx, addr, t, acks, s.HasOutage)
		})
	}
	group := a.newMovingGroup(ctx, addr, partition{t, 0})
	g.write("committer", func(c *actor, ctx context.Context) { c.commitDuringShutdown(ctx, group) })
	must.Sleep(ctx, 100*time.Millisecond+a.upTo(500*time.Millisecond))
	s.Stop()
	g.rest()
	if s.KeepsQuorum {
		a.checkWithdrawn(ctx, s.Broker)
		a.checkHandedOver(ctx, group)
	}
	g.writers.Wait()
	s.AwaitRestart()
	a.checkHistory(&group.history, group.name, a.awaitOffset(ctx, group.name, group.log))
	for _, p := range partitionsOf(t) {
		m.ledger.checkEnd(p, a.readWhole(ctx, p, false, verify.Final).Next)
	}
	m.ledger.checkOrder()
	a.observer.Reach(cleanShutdown)
}

// checkWithdrawn demands that no other broker directs clients to one that has stopped, long before its session would time out.
func (a *actor) checkWithdrawn(ctx context.Context, stopped int) {
	must.Sleep(ctx, 500*time.Millisecond)
	for i, other := range a.direct.SeedBrokers() {
		if i == stopped {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, 100*time.Millisecond) // the process will start again
		response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(asking, other)
		cancel()
		if err != nil {
			continue
		}
		for _, b := range response.Brokers {
			if addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))); addr == a.site.Brokers[stopped].Addr {
				a.observer.Fail("a broker that has shut down is still in Metadata: %s lists %s", a.site.Brokers[i].Addr, addr)
			}
		}
	}
}

// socketProducer is one connection of a producer. Like Java's producer, it reads from the connection even with acks=0, and stops sending
// when the broker closes it. franz-go does not.
type socketProducer struct {
	*actor
	conn net.Conn
	acks int16
	// hasOutage excuses the loss of records with acks=0.
	hasOutage bool
	// sent has the batch of each Produce request, and responses the results that have arrived. The broker responds in order.
	sent      []*batch
	responses []kmsg.ProduceResponseTopicPartition
}

// produceOnSockets connects to one broker again and again, until busy ends.
func (a *actor) produceOnSockets(ctx context.Context, addr string, t *topic, acks int16, hasOutage bool) {
	library := oneOf(a.random, "kgo", "apache-kafka-java", "librdkafka", "unknown")
	for a.goesOn(20 * time.Millisecond) {
		conn, err := a.site.Network.Dial(ctx, addr)
		if err != nil {
			continue
		}
		p := &socketProducer{actor: a, conn: conn, acks: acks, hasOutage: hasOutage}
		hello := &kmsg.ApiVersionsRequest{Version: socketAPIVersionsVersion, ClientSoftwareName: library, ClientSoftwareVersion: "4.0.0"}
		if p.send(hello) == nil && must.Try(func() { p.receive() }) == nil {
			p.produceUntilClosed(ctx, partition{t, a.random.Int32N(t.Partitions)})
			p.recordOutcomes()
		}
		_ = conn.Close() // it never fails
		_ = sleep.For(a.busy, a.upTo(retryPause))
	}
}

func (p *socketProducer) send(request kmsg.Request) error {
	_, err := p.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(p.name)).AppendRequest(nil, request, int32(len(p.sent))))
	return err
}

// receive returns the body of the next response.
func (p *socketProducer) receive() []byte {
	var header struct{ Size, CorrelationID int32 }
	must.Do(binary.Read(p.conn, binary.BigEndian, &header))
	body := make([]byte, int(header.Size)-binary.Size(header.CorrelationID))
	must.Get(io.ReadFull(p.conn, body))
	return body
}

func (p *socketProducer) produceUntilClosed(ctx context.Context, to partition) {
	open, closed := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() {
		defer closed()
		_ = must.Try(func() { // it ends with the connection
			for {
				response := kmsg.ProduceResponse{Version: socketProduceVersion}
				must.Do(response.ReadFrom(p.receive()))
				p.responses = append(p.responses, response.Topics[0].Partitions[0])
			}
		})
	})
	defer context.AfterFunc(ctx, func() { _ = p.conn.Close() })()
	// A short pause leaves a request in transit at any moment. It is used for a limited number of requests, which cost CPU.
	const maxQuickRequests = 150
	pause := oneOf(p.random, 8*time.Millisecond, 100*time.Millisecond)
	for open.Err() == nil {
		b := p.newPlainBatch(to, p.chance(10))
		request := produceRequest(to, b.encoded)
		request.Version = socketProduceVersion
		request.Acks = p.acks
		if p.send(request) != nil {
			return
		}
		p.sent = append(p.sent, b)
		if len(p.sent) == maxQuickRequests {
			pause = 100 * time.Millisecond
		}
		_ = sleep.For(open, p.upTo(pause))
	}
}

// recordOutcomes enters in the ledger which records must be stored, and which must not.
func (p *socketProducer) recordOutcomes() {
	for i, b := range p.sent {
		for j, w := range b.writes {
			switch {
			case p.acks == 0:
				p.ledger.update(func() { w.mustBeStored = !p.hasOutage })
			case i >= len(p.responses):
				p.ledger.update(func() { w.isRejected = true })
			case p.responses[i].ErrorCode == 0:
				p.ledger.acknowledge(w, p.responses[i].BaseOffset+int64(j), nil)
			default: // a client may repeat the batch after this code, but not after a timeout
				p.ledger.update(func() { w.isRejected = p.responses[i].ErrorCode == kerr.NotLeaderForPartition.Code })
				continue
			}
			p.ledger.update(func() { w.producer = fmt.Sprint("socket-", p.sent[0].writes[0].id) })
		}
	}
}
