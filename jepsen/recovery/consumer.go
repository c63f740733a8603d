package recovery

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/test/framework/must"
)

// consumer runs across all restores. Its dialer stands for host names that move to the new nodes.
type consumer struct {
	client *kgo.Client
	done   chan struct{}

	mu          sync.Mutex
	known       []string // the brokers of all generations, in order
	current     []string // nil while it is cut off
	conns       []net.Conn
	seen        map[item]bool
	last        [partitions]item
	truncations int
}

func startConsumer(brokers []string) *consumer {
	c := &consumer{done: make(chan struct{}), seen: map[item]bool{}}
	c.connect(brokers)
	c.client = newKafkaClient(brokers, kgo.ConsumeTopics(keptTopic), kgo.Dialer(c.dial), kgo.FetchMaxWait(500*time.Millisecond))
	go func() {
		defer close(c.done)
		for c.poll() {
		}
	}()
	return c
}

func (c *consumer) poll() bool {
	fetches := c.client.PollFetches(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	fetches.EachError(func(_ string, _ int32, err error) {
		if _, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
			c.truncations++
		}
	})
	fetches.EachRecord(func(r *kgo.Record) {
		c.last[r.Partition] = recordItem(r)
		c.seen[c.last[r.Partition]] = true
	})
	return !fetches.IsClientClosed()
}

func (c *consumer) stop() (truncations int) {
	c.client.Close()
	<-c.done
	return c.truncations
}

func (c *consumer) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.known, addr)
	if i < 0 || c.current == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("cut off")}
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, c.current[i%len(c.current)])
	if err == nil {
		c.conns = append(c.conns, conn)
	}
	return conn, err
}

func (c *consumer) connect(brokers []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known, c.current = append(c.known, brokers...), brokers
}

func (c *consumer) cutOff() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close() // the client may have closed it
	}
	c.current, c.conns = nil, nil
}

func (c *consumer) positions() [partitions]item {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// follow moves the consumer to a restored cluster, where it must get every record. It waits until new records lie
// beyond the consumer's position: before that, an offset out of range would give the truncation away.
func (c *consumer) follow(ctx context.Context, g *generation, acks *ledger) {
	var written map[item]span
	var ends [partitions]int64
	isNew := func(i item) bool { return i.kind == kindRecord && strings.HasPrefix(i.name, g.id) }
	must.Await(ctx, "new records beyond the consumer's position", func() bool {
		written = acks.all()
		for i := range written {
			if isNew(i) {
				ends[i.partition] = max(ends[i.partition], i.offset)
			}
		}
		return c.everywhere(func(p int, last item) bool { return ends[p] > last.offset })
	})
	c.connect(g.KafkaAddrs())
	must.Await(ctx, "the running consumer to reach the new records", func() bool {
		return c.everywhere(func(p int, last item) bool { return isNew(last) && last.offset >= ends[p] })
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range written {
		must.Hold(i.kind != kindRecord || c.seen[i], "%s: the running consumer passed over %s", recordSkipped, i)
	}
}

func (c *consumer) everywhere(holds func(partition int, last item) bool) bool {
	for p, last := range c.positions() {
		if !holds(p, last) {
			return false
		}
	}
	return true
}
