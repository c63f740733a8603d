package brokers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	rebornTopic   = "reborn"
	rebornRecords = 10
	// rebornPatience is how long a client may take to see a topic that is new.
	rebornPatience = 30 * time.Second
)

// rebirths are of a topic that is deleted, and made again with the same name. It is judged here: the
// history tells topics apart by their names.
type rebirths struct {
	run   *running
	times int
}

// again makes the topic again. Whatever broker clients come to, they write to the new one and read what
// was written to it.
func (b *rebirths) again(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rebornPatience)
	defer cancel()
	admin := b.run.looker()
	defer admin.Close()
	if _, err := admin.DeleteTopic(ctx, rebornTopic); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		must.Do(err)
	}
	must.Get(admin.CreateTopic(ctx, 1, -1, nil, rebornTopic))
	b.times++
	const unusable = "a topic that was made again cannot be used at broker "
	for i, n := range b.run.Nodes {
		for next, end := i*rebornRecords, (i+1)*rebornRecords; next < end; {
			must.In(unusable+n.ID, func() { next = b.write(ctx, n.ID, next, end) })
		}
	}
	for _, n := range b.run.Nodes {
		must.In(unusable+n.ID, func() { b.read(ctx, n.ID) })
	}
}

func (b *rebirths) client(zone string, options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(b.run.KafkaAddrs()...), kgo.ClientID("diskless_az="+zone))...))
}

func (b *rebirths) value(offset int) string { return fmt.Sprintf("%d of time %d", offset, b.times) }

// write writes the records between two offsets through the broker of a zone, and says how far one client comes.
func (b *rebirths) write(ctx context.Context, zone string, next, end int) int {
	client := b.client(zone, kgo.DefaultProduceTopic(rebornTopic))
	defer client.Close()
	for ; next < end; next++ {
		r, err := client.ProduceSync(ctx, kgo.StringRecord(b.value(next))).First()
		if errors.Is(err, kerr.UnknownTopicID) {
			// This library keeps the id that it was told first, which may be the old topic's: then another
			// client goes on.
			break
		}
		must.Do(err)
		if r.Offset != int64(next) {
			b.run.clients.Failed(rebornTopic, fmt.Sprintf("record %s is at offset %d", r.Value, r.Offset))
		}
	}
	return next
}

// read reads all records through the broker of a zone.
func (b *rebirths) read(ctx context.Context, zone string) {
	client := b.client(zone, kgo.ConsumeTopics(rebornTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	for next := 0; next < rebornRecords*len(b.run.Nodes); {
		fetches := client.PollFetches(ctx)
		must.Do(ctx.Err())
		for _, r := range fetches.Records() {
			if r.Offset != int64(next) || string(r.Value) != b.value(next) {
				b.run.clients.Failed(rebornTopic,
					fmt.Sprintf("broker %s gives %q at offset %d, and %q comes at %d", zone, r.Value, r.Offset, b.value(next), next))
				return
			}
			next++
		}
	}
}
