package sidetest_test

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/migrate/internal/giveback"
	"github.com/cpnode/cpnode/broker/migrate/internal/sidetest"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// seal follows the source's records a and b.
const seal = 2

// revert is a switched topic, whose source is behind a proxy and takes a few records in a batch.
type revert struct {
	t            *testing.T
	here, source *sidetest.Side
	// fault takes the next Produce request, which gets no response.
	fault atomic.Pointer[func(deliver func())]
}

func newRevert(t *testing.T, words string) *revert {
	return newRevertOf(t, "200", func(here *sidetest.Side) { here.Write(words) })
}

func newRevertOf(t *testing.T, maxBytesAtSource string, write func(here *sidetest.Side)) *revert {
	t.Parallel()
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { proxy.Close() })
	r := &revert{t: t, here: sidetest.Start(t, ops.CreateTopic{SourceClusterID: "source", SourceTopicID: sidetest.TopicID}, "")}
	r.source = sidetest.Start(t, ops.CreateTopic{Config: map[string]string{"max.message.bytes": maxBytesAtSource}}, proxy.Addr().String())
	go func() {
		for client, err := proxy.Accept(); err == nil; client, err = proxy.Accept() {
			go r.relay(client)
		}
	}()
	r.source.Write("a b")
	r.here.DeleteBelow(seal)
	_, err = r.here.BeginSwitch(t.Context(), &ops.BeginSwitchRequest{TopicID: sidetest.TopicID})
	require.NoError(t, err)
	sealed, err := r.here.CommitSeal(t.Context(), &ops.CommitSealRequest{Requests: []ops.CommitSeal{
		{TopicID: sidetest.TopicID, LeaderEpoch: 1, LogStartOffset: seal, DisklessStartOffset: seal},
	}})
	require.NoError(t, err)
	require.Equal(t, ops.None, sealed.Responses[0].Error)
	write(r.here)
	r.act(ops.MigrationBeginRevert)
	return r
}

func (r *revert) relay(client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", r.source.Addr)
	if err != nil {
		return
	}
	for request := readFrame(client); request != nil; request = readFrame(client) {
		if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Produce && r.fault.Load() != nil {
			(*r.fault.Swap(nil))(func() {
				broker.Write(request)
				readFrame(broker)
			})
			return
		}
		broker.Write(request)
		client.Write(readFrame(broker))
	}
	broker.Close()
}

func readFrame(from io.Reader) []byte {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(from, frame[4:]); err != nil {
		return nil
	}
	return frame
}

func (r *revert) act(action string) {
	response, err := r.here.UpdateMigration(r.t.Context(), &ops.UpdateMigrationRequest{TopicID: sidetest.TopicID, Action: action})
	require.NoError(r.t, err)
	require.Equal(r.t, ops.None, response.Error)
}

// run is one raft leader's attempt.
func (r *revert) run(ctx context.Context, groups []giveback.Group) error {
	topic, logs := r.here.Describe()
	return giveback.Run(ctx, giveback.Config{Plane: r.here.Embedded, Objects: r.here.Objects, Source: r.source.AsSource()},
		topic, logs, groups)
}

// crash ends an attempt at its first Produce request, and returns the function that lets this arrive.
func (r *revert) crash() (deliver func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	held := make(chan func(), 1)
	r.fault.Store(new(func(deliver func()) {
		held <- deliver
		cancel()
	}))
	require.Error(r.t, r.run(ctx, nil))
	require.Len(r.t, held, 1)
	return <-held
}

// complete runs with a group at each key of offsets, and expects it at the value.
func (r *revert) complete(offsets map[int64]int64) {
	var groups []giveback.Group
	for offset := range offsets {
		groups = append(groups, giveback.Group{ID: fmt.Sprint(offset), Offsets: []ops.MigratedOffset{{Offset: offset, Metadata: "m"}}})
	}
	require.NoError(r.t, r.run(r.t.Context(), groups))
	for offset, want := range offsets {
		fetched, err := kadm.NewClient(r.source.Kafka).FetchOffsets(r.t.Context(), fmt.Sprint(offset))
		require.NoError(r.t, err)
		got := fetched[sidetest.Topic][0]
		require.Equal(r.t, []any{want, int32(-1), "m"}, []any{got.At, got.LeaderEpoch, got.Metadata}, "offset %d", offset)
	}
}

func (r *revert) requireAtSource(want string) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	_, logs := r.source.Describe()
	consumer, like := r.source.Connect(kgo.ConsumeTopics(sidetest.Topic), kgo.FetchMaxWait(10*time.Millisecond)), sidetest.Record("")
	defer consumer.Close()
	var values []string
	for next := int64(0); next < logs[0].HighWatermark && ctx.Err() == nil; {
		for _, record := range consumer.PollFetches(ctx).Records() {
			require.Equal(r.t, []any{like.Key, like.Headers, like.Timestamp}, []any{record.Key, record.Headers, record.Timestamp})
			values, next = append(values, string(record.Value)), record.Offset+1
		}
	}
	require.Equal(r.t, want, strings.Join(values, " "))
}

func TestCommittedRecordsAndGroupsGoBack(t *testing.T) {
	r := newRevert(t, "c abort d commit e f commit")
	for range 2 {
		r.complete(map[int64]int64{1: 1, 2: 2, 3: 3, 5: 3, 6: 4, 7: 5, 8: 5, 10: 7, 11: 8, 12: 8, 99: 8})
		r.requireAtSource("a b c d txn e f txn")
	}
}

func TestABatchThatIsTooLargeToHoldGoesBack(t *testing.T) {
	r := newRevertOf(t, "1000000", func(here *sidetest.Side) {
		producer := here.Connect(kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(64<<20),
			kgo.ManualFlushing())
		for value := range strings.FieldsSeq(largeWords()) {
			producer.Produce(t.Context(), sidetest.Record(value), nil)
		}
		require.NoError(t, producer.Flush(t.Context()))
	})
	r.complete(nil)
	r.requireAtSource("a b " + largeWords())
}

// largeWords take more than one portion, and the last but one is an oversize record.
func largeWords() string {
	half := strings.Repeat("x", recordbatch.MaxPartBytes/2)
	return strings.Join([]string{"c", half, half, "d", half + half, "e"}, " ")
}

func TestNoFaultRepeatsARecord(t *testing.T) {
	const words = "c d e f g h i j k l m n o p q r s t"
	r := newRevert(t, words)
	r.crash()() // stored, but not acknowledged
	first, second, last := r.crash(), r.crash(), r.crash()
	r.fault.Store(new(func(deliver func()) {
		first() // after the next leader has looked for it
		deliver()
		second()
	}))
	r.complete(map[int64]int64{3: 3, 9: 9, 20: 20})
	last()
	r.requireAtSource("a b " + words)
}

func TestFormerLeaderCannotContinue(t *testing.T) {
	r := newRevert(t, "c")
	topic, stale := r.here.Describe()
	r.complete(nil)
	config := giveback.Config{Plane: r.here.Embedded, Objects: r.here.Objects, Source: r.source.AsSource()}
	require.ErrorContains(t, giveback.Run(t.Context(), config, topic, stale, nil), "the progress was changed")
	r.requireAtSource("a b c")
}

func TestLogChangesWhileABatchIsInFlight(t *testing.T) {
	for want, c := range map[string]struct {
		stored   bool
		logStart int64
	}{"a b c d e": {true, 3}, "a b d e": {false, 3}, "a b e": {false, 4}} {
		t.Run(want, func(t *testing.T) {
			r := newRevert(t, "c d")
			deliver := r.crash()
			if c.stored {
				deliver()
			}
			r.act(ops.MigrationCancelRevert)
			r.here.DeleteBelow(c.logStart)
			r.here.Write("e")
			r.act(ops.MigrationBeginRevert)
			r.complete(nil)
			r.requireAtSource(want)
		})
	}
}

func TestGroupsSkipNoRecordOfAnotherProducer(t *testing.T) {
	r := newRevert(t, "c d e f")
	r.source.Write("abort") // nobody misses this one
	r.crash()()
	r.source.Write("stray")
	r.complete(map[int64]int64{3: 5, 6: 7})
	r.requireAtSource("a b txn c d e stray f")
}

func TestLargeRecordWaitsForAHigherLimit(t *testing.T) {
	var large string
	for range 10 {
		large += rand.Text()
	}
	r := newRevert(t, "c "+large+" d")
	require.ErrorContains(t, r.run(t.Context(), nil), "raise max.message.bytes")
	r.source.Configure(ops.CreateTopic{Config: map[string]string{"max.message.bytes": "1000"}})
	require.Eventually(t, func() bool { return r.run(t.Context(), nil) == nil }, time.Minute, 10*time.Millisecond)
	r.requireAtSource("a b c " + large + " d")
}
