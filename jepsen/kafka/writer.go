package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
)

// Writing is what a writer does.
type Writing struct {
	Name  string // of no other writer, and without a space
	Topic string
	Zone  string        // whose brokers it uses; empty: all
	Every time.Duration // between records, on average
	// Plain writers are not idempotent. They send one record at a time, and now and then one that
	// brokers must refuse.
	Plain bool
	// Mixed writers make some records too large to go inline at brokers with the flags BothWays.
	Mixed bool
	// Large writers do so with all of them.
	Large bool
	// Bytes replaces LargeBytes.
	Bytes int
	// Lossy writers miss some answers.
	Lossy bool
	// NoAcks writers have acks=0. The outcome of their records is unknown, unless they are Trusting too: then each record that they
	// have sent must be stored once, and in order.
	NoAcks, Trusting bool
	// MayOvertake lifts that order. A writer without acks changes brokers when its metadata says so, and cannot wait for its uploads.
	MayOvertake bool
}

const (
	burst         = 5   // most records that are sent at once
	refusedChance = 0.1 // of a plain writer's records to be from the future
	tooFarAhead   = 2 * time.Hour
)

// Writer sends numbered records until Stop.
type Writer struct {
	Writing
	clients  *Clients
	client   *kgo.Client
	id       int
	next     int64
	requests requestCounter
	topic    atomic.Pointer[string] // that it writes to now

	working context.Context
	end     context.CancelFunc
	over    sync.WaitGroup
	close   func() // closeClient, once
}

// Write starts a writer.
func (c *Clients) Write(what Writing) (*Writer, error) {
	w := &Writer{Writing: what, clients: c}
	w.Turn(what.Topic)
	w.working, w.end = context.WithCancel(context.Background())
	options := []kgo.Opt{kgo.WithHooks(&w.requests), kgo.ProducerOnDataLossDetected(w.broken)}
	if what.Plain {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	if what.NoAcks {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck()))
	}
	if what.Trusting {
		// franz-go stops reading such a connection after three times this. It would then miss that its broker leaves, and no
		// broker can store what is in transit when it finally resets the connection.
		options = append(options, kgo.RequestTimeoutOverhead(5*time.Minute), kgo.Dialer(c.dialDistant))
	}
	if what.Lossy {
		options = append(options, kgo.Dialer(c.dialLossy))
	}
	var err error
	if w.client, w.id, err = c.In(what.Zone).client(options...); err != nil {
		return nil, err
	}
	w.over.Go(w.run)
	w.close = c.closers.add(w.closeClient)
	return w, nil
}

// Turn lets the writer go on at another topic, or rest when it names none.
func (w *Writer) Turn(topic string) { w.topic.Store(&topic) }

// Flush waits until all that was sent has an answer.
func (w *Writer) Flush(ctx context.Context) error { return w.client.Flush(ctx) }

func (w *Writer) run() {
	for {
		records := 1
		if !w.Plain {
			records += rand.IntN(burst)
		}
		if sleep.For(w.working, rand.N(2*w.Every*time.Duration(records))) != nil {
			return
		}
		for topic := *w.topic.Load(); topic != "" && records > 0; records-- {
			w.send(topic)
		}
	}
}

// send sends one record. A plain writer waits for its end.
func (w *Writer) send(topic string) {
	record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, w.next), Value: Value(w.Name, w.next)} // the key spreads them over partitions
	request := &history.Produce{Writer: w.Name, Number: w.next, Idempotent: w.expectsOrder()}
	w.next++
	if w.Large || w.Mixed && rand.Float64() < largeChance {
		record.Headers = []kgo.RecordHeader{{Key: "ballast", Value: Ballast(cmp.Or(w.Bytes, LargeBytes))}}
	}
	if w.Plain && rand.Float64() < refusedChance {
		record.Timestamp = time.Now().Add(tooFarAhead)
	}
	begin, before, ended := w.clients.recorder.Now(), w.requests.Load(), make(chan struct{})
	w.client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
		defer close(ended)
		done := &history.Record{Client: w.id, Op: history.KafkaProduce, Logs: at(topic, max(0, r.Partition)), Invoke: begin}
		if errors.Is(err, kerr.InvalidTimestamp) {
			done.Outcome = history.Refused
		}
		if w.Plain {
			request.Requests = int(w.requests.Load() - before)
		}
		answer := &history.Produced{Offset: r.Offset}
		if w.NoAcks {
			answer.Offset = -1
		}
		if w.NoAcks && !w.Trusting {
			err = cmp.Or(err, errNoAcks)
		}
		w.clients.done(done, request, answer, err)
	})
	if w.Plain {
		<-ended
	}
}

var errNoAcks = errors.New("the writer asked for no response")

// expectsOrder reports whether the writer's records must be stored at most once, and in order.
func (w *Writer) expectsOrder() bool {
	if w.NoAcks {
		return w.Trusting && !w.MayOvertake
	}
	return !w.Plain
}

// broken writes down that a broker misses records before one that this writer sent.
func (w *Writer) broken(topic string, partition int32) {
	w.clients.done(&history.Record{Client: w.id, Op: history.KafkaBroken, Logs: at(topic, partition), Invoke: w.clients.recorder.Now()},
		&history.Producer{Writer: w.Name}, none{}, nil)
}

// Stop sends no more, and waits until all that was sent is acknowledged, or ctx ends: the outcome of
// what is left is unknown.
func (w *Writer) Stop(ctx context.Context) error {
	w.end()
	err := w.client.Flush(ctx)
	w.close()
	return err
}

// closeClient returns once the records in flight are in the history.
func (w *Writer) closeClient() {
	w.end()
	w.client.Close()
	w.over.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), askFor)
	defer cancel()
	_ = w.client.Flush(ctx) // Close fails them, but does not wait for their callbacks
}

// requestCounter counts the produce requests that a client has sent.
type requestCounter struct{ atomic.Int64 }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (c *requestCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		c.Add(1)
	}
}
