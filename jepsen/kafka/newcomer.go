package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/history"
)

const (
	newcomers     = "newcomers" // the topic of short-lived producers
	newcomerEvery = 500 * time.Millisecond
)

// sendAsNewcomers has one short-lived idempotent producer after the other write a record. All begin at sequence 0 of one
// partition, so two that share a producer id lose a record.
func (l *Load) sendAsNewcomers(topic topicRef) {
	brokers, err := l.clients.directs(l.brokers)
	defer closeAll(brokers)
	l.failed(err)
	for i := 0; err == nil && l.wait(newcomerEvery); i++ {
		brokers[rand.IntN(len(brokers))].sendAsNewcomer(l.working, topic, fmt.Sprint("newcomer-", i))
	}
}

// sendAsNewcomer asks for a producer id with zeros in place of -1, as some libraries do.
func (d *direct) sendAsNewcomer(ctx context.Context, topic topicRef, writer string) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	initRequest := &kmsg.InitProducerIDRequest{}
	producer, err := initRequest.RequestWith(ctx, d)
	if err != nil || producer.ErrorCode != 0 {
		return // nothing was sent
	}
	b := newBatch(kmsg.Record{Value: Value(writer, 0)})
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer.ProducerID, producer.ProducerEpoch, 0
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(askFor.Milliseconds())}
	request.Topics = append(request.Topics, topic.produce(0, b))
	done := &history.Record{Client: d.clients.Number(), Node: d.Node, Op: history.KafkaProduce, Logs: at(topic.name, 0)}
	done.Invoke = d.clients.recorder.Now()
	offset := int64(-1)
	response, err := request.RequestWith(ctx, d)
	if err == nil {
		offset, err = topic.produced(response)
	}
	d.clients.done(done, &history.Produce{Writer: writer, Idempotent: true}, &history.Produced{Offset: offset}, err)
}
