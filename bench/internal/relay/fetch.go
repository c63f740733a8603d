package main

import (
	"context"
	"net"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// readAhead is how many GETs the partitions of a topic share on one connection.
	readAhead = 24
	// idleWait delays a response without records, so that a consumer at the end does not spin.
	idleWait = 20 * time.Millisecond
)

// download is the GET of a span.
type download struct {
	index   int // of the span
	content []byte
	done    chan struct{} // is closed once content and err are set
	err     error
}

// fetch encodes version 4 itself, because kmsg would copy the records into the response.
func (c *conn) fetch(ctx context.Context, id int32, q *kmsg.FetchRequest) error {
	head := kbin.AppendInt32(make([]byte, 4), id)
	head = kbin.AppendInt32(head, 0) // throttle time
	parts := net.Buffers{kbin.AppendArrayLen(head, len(q.Topics))}
	idle := true
	for _, t := range q.Topics {
		parts = append(parts, kbin.AppendArrayLen(kbin.AppendString(nil, t.Topic), len(t.Partitions)))
		for _, asked := range t.Partitions {
			p, err := c.partition(t.Topic, asked.Partition)
			if err != nil {
				return err
			}
			records, size, err := c.read(ctx, p, asked, max(1, readAhead/len(t.Partitions)))
			if err != nil {
				return err
			}
			parts = append(parts, partitionHeader(p, asked.Partition, size))
			parts = append(parts, records...)
			idle = idle && size == 0
		}
	}
	if idle {
		sleep.For(ctx, idleWait)
	}
	return c.sendFrame(parts)
}

func partitionHeader(p *partition, index int32, recordBytes int) []byte {
	_, end := p.snapshot()
	b := kbin.AppendInt32(nil, index)
	b = kbin.AppendInt16(b, 0)   // error code
	b = kbin.AppendInt64(b, end) // high watermark
	b = kbin.AppendInt64(b, end) // last stable offset
	b = kbin.AppendInt32(b, 0)   // aborted transactions
	return kbin.AppendInt32(b, int32(recordBytes))
}

// read returns batches from one span, as slices of its download. They are valid until the next read of the partition.
func (c *conn) read(ctx context.Context, p *partition, asked kmsg.FetchRequestTopicPartition, ahead int) (net.Buffers, int, error) {
	spans, _ := p.snapshot()
	first := sort.Search(len(spans), func(i int) bool { return spans[i].last().next > asked.FetchOffset })
	if first == len(spans) {
		return nil, 0, nil
	}
	queue := c.cursors[p]
	for ; len(queue) > 0 && queue[0].index != first; queue = queue[1:] {
		<-queue[0].done
		c.release(queue[0].content)
	}
	for i := first + len(queue); i < min(first+ahead, len(spans)); i++ {
		queue = append(queue, c.startDownload(ctx, spans[i], i))
	}
	c.cursors[p] = queue
	<-queue[0].done
	var records net.Buffers
	var size int
	start := spans[first].batches[0].from
	for _, b := range spans[first].batches {
		if size > 0 && size+b.to-b.from > int(asked.PartitionMaxBytes) {
			break
		}
		if b.next > asked.FetchOffset {
			records = append(records, queue[0].content[b.from-start:b.to-start])
			size += b.to - b.from
		}
	}
	return records, size, queue[0].err
}

func (s span) last() batch { return s.batches[len(s.batches)-1] }

func (r *relay) startDownload(ctx context.Context, s span, index int) *download {
	from := s.batches[0].from
	d := &download{index: index, content: r.buffer()[:s.last().to-from], done: make(chan struct{})}
	go func() {
		defer close(d.done)
		<-s.object.stored
		d.err = objectstore.ReadRange(ctx, r.store, s.object.key, int64(from), d.content)
	}()
	return d
}
