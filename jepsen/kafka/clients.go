// Package kafka is clients of Kafka brokers that write down what they do and see, so that it can be
// judged: writers, members of consumer groups, administrators, and a reader of everything at the
// end. Each is started by itself, with its library's defaults but for what Clients are given.
package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/history"
)

// Clients are those of one history. Its methods may be called from any goroutine.
type Clients struct {
	recorder *history.Recorder
	options  []kgo.Opt
	dial     Dial
	last     *atomic.Int64 // id of a client
	closers  *closers
}

// New is for clients of brokers at these addresses, host:port, with further options for each.
func New(recorder *history.Recorder, bootstrap []string, options ...kgo.Opt) *Clients {
	options = append([]kgo.Opt{kgo.SeedBrokers(bootstrap...)}, options...)
	return &Clients{recorder: recorder, options: options, dial: DialOver(hostnet.System), last: &atomic.Int64{}, closers: &closers{}}
}

// At is more clients of the same history, which begin at other addresses.
func (c *Clients) At(bootstrap ...string) *Clients { return c.with(kgo.SeedBrokers(bootstrap...)) }

func (c *Clients) with(options ...kgo.Opt) *Clients {
	more := *c
	more.options = slices.Concat(c.options, options)
	return &more
}

// Over is more clients of the same history, on another network.
func (c *Clients) Over(network hostnet.Network) *Clients {
	dial := DialOver(network)
	more := c.with(kgo.Dialer(dial))
	more.dial = dial
	return more
}

// Number is the number in the history of a client that somebody else runs.
func (c *Clients) Number() int { return int(c.last.Add(1)) }

// Failed writes down what must not happen to a client.
func (c *Clients) Failed(name, why string) {
	c.done(&history.Record{Op: history.Failed, Invoke: c.recorder.Now()}, &history.Client{Name: name}, none{}, errors.New(why))
}

// client is one client of the library, with its number in the history.
func (c *Clients) client(options ...kgo.Opt) (*kgo.Client, int, error) {
	client, err := kgo.NewClient(append(append([]kgo.Opt{}, c.options...), options...)...)
	return client, c.Number(), err
}

// Value is what a record of a writer holds. Clients in other languages write the same.
func Value(writer string, number int64) []byte { return fmt.Appendf(nil, "%s %d", writer, number) }

// recordOf is a record that was read, as the history has it. What is no such value is of a writer
// that the judge does not know.
func recordOf(r *kgo.Record) history.KafkaRecord {
	read := history.KafkaRecord{Offset: r.Offset}
	if writer, number, ok := strings.Cut(string(r.Value), " "); ok {
		if _, err := fmt.Sscan(number, &read.Number); err == nil {
			read.Writer = writer
			return read
		}
	}
	read.Writer = fmt.Sprintf("unknown: %.100q", r.Value)
	return read
}

// polled writes down the records that a client was given of a partition, if any, and returns where
// it goes on.
func (c *Clients) polled(client int, begin int64, p kgo.FetchTopicPartition, request history.Poll) (next int64) {
	if len(p.Records) == 0 {
		return request.From
	}
	answer := &history.Polled{}
	for _, r := range p.Records {
		answer.Records = append(answer.Records, recordOf(r))
	}
	c.done(&history.Record{Client: client, Op: history.KafkaPoll, Logs: at(p.Topic, p.Partition), Invoke: begin}, &request, answer, nil)
	return answer.Records[len(answer.Records)-1].Offset + 1
}

// done writes down an operation that ends now, or at r.Return. An error makes its outcome unknown,
// unless r says that it was refused.
func (c *Clients) done(r *history.Record, request, answer any, err error) {
	r.Group, r.Request = history.GroupKafka, history.Encode(request)
	if r.Return == 0 {
		r.Return = c.recorder.Now()
	}
	switch {
	case err == nil:
		r.Outcome, r.Response = history.OK, history.Encode(answer)
	case r.Outcome == "":
		r.Outcome = history.Unknown
	}
	if err != nil {
		r.Message = err.Error()
	}
	c.recorder.Add(r)
}

// at names the partition of an operation.
func at(topic string, partition int32) []string { return []string{history.KafkaLog(topic, partition)} }

// none is a request or an answer that says nothing.
type none struct{}
