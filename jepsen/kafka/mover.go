package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
)

const (
	moving           = "moving" // the topic of movers, which nobody reads
	movingPartitions = 6
	moverEvery       = 200 * time.Millisecond
	// moverProduce is a version of Produce whose response names the leader of a partition that was redirected.
	moverProduce = 11
)

// mover is one new idempotent producer after the other on one connection, each with its first two requests in flight.
// If a broker redirects the first batch and stores the second, the first is out of sequence for ever.
// The Java client sends like this; franz-go waits for its first response.
type mover struct {
	Broker
	clients *Clients
	topic   topicRef
	conn    net.Conn
}

// StartMovers runs a mover at each of these brokers, whenever that one runs, until stop.
func (c *Clients) StartMovers(ctx context.Context, admin *Admin, brokers []Broker) (stop func(), err error) {
	topic, err := admin.ensureRef(ctx, history.Topic{Name: moving, Partitions: movingPartitions})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, b := range brokers {
		m := &mover{Broker: b, clients: c, topic: topic}
		running.Go(func() {
			for sleep.For(ctx, moverEvery) == nil {
				_ = m.connect(ctx) // brokers come and go
			}
		})
	}
	return func() { cancel(); running.Wait() }, nil
}

// connect works until the connection fails.
func (m *mover) connect(ctx context.Context) (err error) {
	if m.conn, err = m.clients.dial(ctx, "tcp", m.Addr); err != nil {
		return err
	}
	defer m.conn.Close()
	defer context.AfterFunc(ctx, func() { _ = m.conn.Close() })()
	_, err = m.ask(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "mover"})
	for err == nil {
		err = errors.Join(m.produce(), sleep.For(ctx, moverEvery))
	}
	return err
}

// produce is the life of one producer.
func (m *mover) produce() error {
	responses, err := m.ask(&kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1})
	if err != nil {
		return err
	}
	producer := responses[0].(*kmsg.InitProducerIDResponse)
	if producer.ErrorCode != 0 {
		return nil
	}
	if responses, err = m.ask(m.request(producer, 0), m.request(producer, 1)); err != nil {
		return err
	}
	first, second := responses[0].(*kmsg.ProduceResponse), responses[1].(*kmsg.ProduceResponse)
	for i, p := range first.Topics[0].Partitions {
		redirected := p.ErrorCode == kerr.NotLeaderForPartition.Code && p.CurrentLeader.LeaderID >= 0
		if redirected && second.Topics[0].Partitions[i].ErrorCode == 0 {
			broken := &history.Record{
				Node: m.Node, Op: history.KafkaBroken, Logs: at(moving, p.Partition), Invoke: m.clients.recorder.Now(),
			}
			m.clients.done(broken, &history.Producer{Writer: fmt.Sprint("mover-", producer.ProducerID)}, none{}, nil)
		}
	}
	return nil
}

// request has one record for each partition.
func (m *mover) request(producer *kmsg.InitProducerIDResponse, sequence int32) *kmsg.ProduceRequest {
	b := newBatch(kmsg.Record{Value: Value("mover", int64(sequence))})
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer.ProducerID, producer.ProducerEpoch, sequence
	topic := kmsg.ProduceRequestTopic{Topic: m.topic.name}
	for partition := range m.topic.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: encode(b)})
	}
	return &kmsg.ProduceRequest{Version: moverProduce, Acks: -1, TimeoutMillis: int32(askFor.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{topic}}
}

// ask sends all requests before it reads their responses.
func (m *mover) ask(requests ...kmsg.Request) (responses []kmsg.Response, err error) {
	var frames []byte
	for i, r := range requests {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, r, int32(i))...)
	}
	_ = m.conn.SetDeadline(time.Now().Add(askFor))
	if _, err := m.conn.Write(frames); err != nil {
		return nil, err
	}
	for _, r := range requests {
		response := r.ResponseKind()
		if err := m.read(response); err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return responses, nil
}

func (m *mover) read(response kmsg.Response) error {
	var size uint32
	if err := binary.Read(m.conn, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(m.conn, frame); err != nil {
		return err
	}
	header := 4 // the correlation ID
	if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
		header++ // no tags
	}
	return response.ReadFrom(frame[header:])
}
