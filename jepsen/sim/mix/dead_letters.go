package mix

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// deadLetterLimit is the delivery limit of a group with dead letters. It is low, so that records reach it while the faults come.
const deadLetterLimit = 3

// position is where a record lies.
type position struct {
	partition
	offset int64
}

// deadLetters are those of one share group. A record that has its letter counts as delivered.
type deadLetters struct {
	group    string
	settings Topic
	copies   bool
	audience *audience

	// These are for the goroutine of watchDeadLetters.
	topic  *topic // nil before it is created
	client *kgo.Client
	next   map[int32]int64
	stored map[position]bool

	mu sync.Mutex
	// unfinished has the records that members were given, until one is about to accept them.
	unfinished map[position]*kgo.Record
	accepted   map[position]bool
}

// deadLetterPrefix begins the names of dead-letter topics.
const deadLetterPrefix = "dlq."

func (a *actor) newDeadLetters(group string, au *audience) *deadLetters {
	return &deadLetters{
		group: group, copies: a.chance(70), audience: au,
		settings: Topic{
			Name: deadLetterPrefix + group, Partitions: 1 + a.random.Int32N(2), Latency: oneOf(a.random, "", "bucket"),
			Compression: oneOf(a.random, "", "zstd"), DeadLetters: true,
		},
		next: map[int32]int64{}, stored: map[position]bool{}, unfinished: map[position]*kgo.Record{}, accepted: map[position]bool{},
	}
}

func (d *deadLetters) configure(config map[string]string) {
	config[groupconfig.DeadLetterTopic.Name] = d.settings.Name
	config[groupconfig.DeadLetterCopy.Name] = strconv.FormatBool(d.copies)
	config[groupconfig.ShareDeliveryLimit.Name] = strconv.Itoa(deadLetterLimit)
}

// note takes a record that a member is about to acknowledge.
func (d *deadLetters) note(at position, r *kgo.Record, status kgo.AckStatus) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status == kgo.AckAccept {
		d.accepted[at] = true
		delete(d.unfinished, at)
	} else if !d.accepted[at] {
		d.unfinished[at] = r
	}
}

// watchDeadLetters creates the topic, in half of the seeds so late that letters wait for it through some faults. It then checks them
// until ctx ends.
func (a *actor) watchDeadLetters(ctx context.Context, d *deadLetters) {
	createAt := time.Now().Add(oneOf(a.random, 0, a.upTo(12*time.Second)))
	for ctx.Err() == nil {
		isDue := !time.Now().Before(createAt) || a.busy.Err() != nil
		if d.topic == nil && isDue {
			d.topic = a.createTopic(a.ctx, d.settings)
			client, closeClient := a.connect(kgo.ConsumeTopics(d.topic.Name), kgo.FetchMaxWait(2*time.Second))
			defer closeClient() // once, since the topic now exists
			d.client = client
		}
		_ = attempt(ctx, func(ctx context.Context) { a.checkDeadLetters(ctx, d) }) // the next one checks the same
		_ = sleep.For(ctx, time.Second)                                            // the loop ends with ctx
	}
}

// checkDeadLetters reads the rows before the letters, so whatever they have finished must be among those.
func (a *actor) checkDeadLetters(ctx context.Context, d *deadLetters) {
	partitions := partitionsOf(a.shared...)
	request := &ops.GetSharePartitionsRequest{WithRuns: true}
	for _, p := range partitions {
		request.Partitions = append(request.Partitions, ops.SharePartition{GroupID: d.group, TopicID: p.id, Partition: p.index})
	}
	rows := must.Get(a.control.GetSharePartitions(ctx, request)).Partitions
	if d.topic != nil {
		a.readDeadLetters(ctx, d)
	}
	for i, p := range partitions {
		a.ledger.update(func() {
			for _, w := range a.ledger.logOf(p).writes {
				if d.stored[position{p, w.offset}] {
					d.audience.add(w.id)
				}
			}
		})
		if p.keepsAll() { // elsewhere a record is also finished by its removal
			a.checkFinished(d, p, rows[i].StartOffset, rows[i].Runs)
		}
	}
}

func (a *actor) checkFinished(d *deadLetters, p partition, start int64, runs []ops.ShareRun) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for at := range d.unfinished {
		if at.partition != p || d.stored[at] || a.ledger.isGivenUpAt(p, at.offset) {
			continue
		}
		isFinished := at.offset < start
		for _, r := range runs {
			isFinished = isFinished || (r.Finished && r.FirstOffset <= at.offset && at.offset <= r.LastOffset)
		}
		if isFinished {
			a.observer.Fail("a record is finished without its dead letter: offset %d of %s, in %s", at.offset, p, d.group)
			return
		}
	}
}

// readDeadLetters reads up to the present end of the topic.
func (a *actor) readDeadLetters(ctx context.Context, d *deadLetters) {
	for _, p := range partitionsOf(d.topic) {
		for end := a.listEnd(ctx, p, false); d.next[p.index] < end; {
			must.Do(ctx.Err())
			for letter := range d.client.PollFetches(ctx).RecordsAll() {
				d.next[letter.Partition] = letter.Offset + 1
				if err := must.Try(func() { a.takeDeadLetter(d, letter) }); err != nil {
					a.observer.Fail("a dead letter is wrong: offset %d of %s/%d: %v", letter.Offset, letter.Topic, letter.Partition, err)
				}
			}
		}
	}
}

func (a *actor) takeDeadLetter(d *deadLetters, letter *kgo.Record) {
	headers := map[string]string{}
	for _, h := range letter.Headers {
		headers[h.Key] = string(h.Value)
	}
	number := func(name string) int64 { return must.Get(strconv.ParseInt(headers["__dlq.errors."+name], 10, 64)) }
	at := position{a.sharedPartition(headers["__dlq.errors.topic"], int32(number("partition"))), number("offset")}
	must.Hold(headers["__dlq.errors.group"] == d.group && letter.Partition == at.index%d.topic.Partitions, "it has %v", headers)
	if d.stored[at] {
		a.observer.Reach(doubledDeadLetter)
	}
	d.stored[at] = true
	if headers["__dlq.errors.message"] != "Offset rejected by client." {
		must.Hold(number("delivery.count") == deadLetterLimit, "it has %v", headers)
		a.observer.Reach(exhaustedRecord)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	original := d.unfinished[at]
	isBare := letter.Key == nil && letter.Value == nil
	content := fmt.Sprintf("key %q and value %.50q", letter.Key, letter.Value)
	mayBeGone := !at.keepsAll() || a.ledger.isGivenUpAt(at.partition, at.offset)
	switch {
	case !d.copies:
		must.Hold(isBare, "it has %s, and the group wants no copies", content)
	case original == nil || (isBare && mayBeGone):
	default:
		isCopy := bytes.Equal(letter.Key, original.Key) && bytes.Equal(letter.Value, original.Value)
		must.Hold(isCopy, "it has %s, unlike offset %d of %s", content, at.offset, at.partition)
		a.observer.Reach(copiedDeadLetter)
	}
}
