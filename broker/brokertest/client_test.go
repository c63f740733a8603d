package brokertest_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/brokertest"
)

func TestTopicsAreMadeListedAndDeleted(t *testing.T) {
	admin := kadm.NewClient(client(t, brokertest.Start(t)))
	ctx := within(t, 30*time.Second)
	value := "1000"
	made, err := admin.CreateTopic(ctx, 3, -1, map[string]*string{"retention.ms": &value}, "orders")
	require.NoError(t, err)
	require.NotZero(t, made.ID)
	_, err = admin.CreateTopic(ctx, 3, -1, nil, "orders")
	require.ErrorIs(t, err, kerr.TopicAlreadyExists)
	_, err = admin.CreateTopic(ctx, 3, -1, nil, "no/name")
	require.ErrorIs(t, err, kerr.InvalidTopicException)

	topics, err := admin.ListTopics(ctx)
	require.NoError(t, err)
	require.Len(t, topics, 1)
	require.Len(t, topics["orders"].Partitions, 3)
	_, err = admin.DeleteTopic(ctx, "orders")
	require.NoError(t, err)
	_, err = admin.DeleteTopic(ctx, "orders")
	require.ErrorIs(t, err, kerr.UnknownTopicOrPartition)
}

func TestOffsetsByTimeNameTheRecord(t *testing.T) {
	bootstrap := brokertest.Start(t)
	c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	begin := time.UnixMilli(1_700_000_000_000)
	for _, batch := range []int{0, 10} { // each is one batch, of ten records a second apart
		var records []*kgo.Record
		for i := range 10 {
			records = append(records, &kgo.Record{Timestamp: begin.Add(time.Duration(batch+i) * time.Second), Value: []byte("v")})
		}
		require.NoError(t, c.ProduceSync(within(t, 30*time.Second), records...).FirstErr())
	}
	admin := kadm.NewClient(c)
	for at, want := range map[time.Duration]int64{
		-time.Hour: 0, 0: 0, 3500 * time.Millisecond: 4, 10 * time.Second: 10, 19 * time.Second: 19, time.Hour: 20,
	} {
		listed, err := admin.ListOffsetsAfterMilli(within(t, 30*time.Second), begin.Add(at).UnixMilli(), "orders")
		require.NoError(t, err)
		require.NoError(t, listed.Error())
		require.Equal(t, want, listed["orders"][0].Offset, "after %s", at)
	}
}

// A consumer at the end is answered when a record comes, not when its time is over.
func TestParkedFetchHearsOfARecord(t *testing.T) {
	bootstrap := brokertest.Start(t)
	producer := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	require.NoError(t, producer.ProduceSync(within(t, 30*time.Second), kgo.StringRecord("first")).FirstErr())
	consumer := client(t, bootstrap, kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(25*time.Second))
	require.Equal(t, 1, consumer.PollFetches(within(t, 30*time.Second)).NumRecords())
	time.AfterFunc(200*time.Millisecond, func() { producer.Produce(context.Background(), kgo.StringRecord("second"), nil) })
	fetches := consumer.PollFetches(within(t, 20*time.Second))
	require.NoError(t, fetches.Err())
	require.Equal(t, "second", string(fetches.Records()[0].Value))
}

func TestConsumerBeyondTheEndIsToldSo(t *testing.T) {
	bootstrap := brokertest.Start(t)
	producer := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	require.NoError(t, producer.ProduceSync(within(t, 30*time.Second), kgo.StringRecord("first")).FirstErr())
	consumer := client(t, bootstrap, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(5)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	require.ErrorIs(t, consumer.PollFetches(within(t, 20*time.Second)).Err(), kerr.OffsetOutOfRange)
}

func TestTopicsAreChanged(t *testing.T) {
	bootstrap := brokertest.Start(t)
	c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	admin, ctx := kadm.NewClient(c), within(t, 30*time.Second)
	_, err := admin.CreateTopic(ctx, 1, -1, nil, "orders")
	require.NoError(t, err)
	for range 5 {
		require.NoError(t, c.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr())
	}

	_, err = admin.CreatePartitions(ctx, 2, "orders")
	require.NoError(t, err)
	topics, err := admin.ListTopics(ctx, "orders")
	require.NoError(t, err)
	require.Len(t, topics["orders"].Partitions, 3)

	value := "5000"
	changed, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: &value}}, "orders")
	require.NoError(t, err)
	require.NoError(t, changed[0].Err)
	for name, wrong := range map[string]string{"segment.byte": value, "cleanup.policy": value} {
		refused, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &wrong}}, "orders")
		require.NoError(t, err)
		require.ErrorIs(t, refused[0].Err, kerr.InvalidConfig)
		require.Contains(t, refused[0].ErrMessage, name)
		if name == "segment.byte" {
			require.Contains(t, refused[0].ErrMessage, "did you mean segment.bytes?")
		}
	}
	compact := "compact"
	for _, op := range []kadm.IncrementalOp{kadm.AppendConfig, kadm.SubtractConfig, kadm.AppendConfig} {
		changed, err = admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: op, Name: "cleanup.policy", Value: &compact}}, "orders")
		require.NoError(t, err)
		require.NoError(t, changed[0].Err)
	}
	configs, err := admin.DescribeTopicConfigs(ctx, "orders")
	require.NoError(t, err)
	set := map[string]string{}
	for _, config := range configs[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			set[config.Key] = config.MaybeValue()
		}
	}
	require.Equal(t, map[string]string{"retention.ms": "5000", "cleanup.policy": "delete,compact"}, set)
	_, err = admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "cleanup.policy"}}, "orders")
	require.NoError(t, err)
	require.Greater(t, len(configs[0].Configs), 30, "what Kafka knows is shown")

	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 3, -1)
	deleted, err := admin.DeleteRecords(ctx, offsets)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	starts, err := admin.ListStartOffsets(ctx, "orders")
	require.NoError(t, err)
	require.EqualValues(t, 3, starts["orders"][0].Offset)
}

// Whoever speaks something else to the port is closed, and nothing else is.
func TestOtherProtocolsAreClosed(t *testing.T) {
	bootstrap := brokertest.Start(t)
	for name, begin := range map[string]string{
		"HTTP":                    "GET / HTTP/1.1\r\n\r\n",
		"TLS":                     "\x16\x03\x01\x02\x00\x01\x00\x01",
		"a size beyond the limit": "\x7f\xff\xff\xff",
		"a negative one":          "\xff\xff\xff\xff",
		"an unknown request":      "\x00\x00\x00\x0a\x7f\xff\x00\x00\x00\x00\x00\x01\x00\x00",
		"garbage":                 "\x00\x00\x00\x0a\x00\x00\x00\x09\x00\x00\x00\x01\xff\xff",
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", bootstrap)
			require.NoError(t, err)
			defer conn.Close()
			_, err = fmt.Fprint(conn, begin)
			require.NoError(t, err)
			require.NoError(t, conn.SetReadDeadline(time.Now().Add(20*time.Second)))
			n, err := conn.Read(make([]byte, 1))
			require.Zero(t, n)
			require.Error(t, err)
			var timeout net.Error
			require.False(t, errors.As(err, &timeout) && timeout.Timeout(), "it is still open")
		})
	}
	require.NoError(t, client(t, bootstrap).Ping(within(t, 20*time.Second)))
}

// Records that have the time of their commit, whatever their producer says.
func TestLogAppendTime(t *testing.T) {
	bootstrap := brokertest.Start(t)
	c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"))
	ctx := within(t, 30*time.Second)
	_, err := kadm.NewClient(c).CreateTopic(ctx, 1, -1,
		map[string]*string{"message.timestamp.type": new("LogAppendTime")}, "orders")
	require.NoError(t, err)
	before := time.Now().Truncate(time.Millisecond)
	require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Value: []byte("v"), Timestamp: time.UnixMilli(5)}).FirstErr())
	consumer := client(t, bootstrap, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	fetches := consumer.PollFetches(ctx)
	require.NoError(t, fetches.Err())
	read := fetches.Records()[0].Timestamp
	require.False(t, read.Before(before) || read.After(time.Now()), read)
	listed, err := kadm.NewClient(c).ListOffsetsAfterMilli(ctx, before.UnixMilli(), "orders")
	require.NoError(t, err)
	require.Equal(t, read.UnixMilli(), listed["orders"][0].Timestamp)
}

func TestRecordWithTheLargestTime(t *testing.T) {
	bootstrap := brokertest.Start(t)
	c := client(t, bootstrap, kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(50*time.Millisecond))
	ctx := within(t, 30*time.Second)
	var records []*kgo.Record // of one batch
	for _, ms := range []int64{5000, 9000, 7000} {
		records = append(records, &kgo.Record{Value: []byte("v"), Timestamp: time.UnixMilli(ms)})
	}
	require.NoError(t, c.ProduceSync(ctx, records...).FirstErr())
	listed, err := kadm.NewClient(c).ListMaxTimestampOffsets(ctx, "orders")
	require.NoError(t, err)
	require.EqualValues(t, 1, listed["orders"][0].Offset)
	require.EqualValues(t, 9000, listed["orders"][0].Timestamp)
}

// Clients whose large requests take all memory, or wait for it, do not hold up those with small ones.
func TestSmallRequestsPassLargeOnes(t *testing.T) {
	const largest = 1 << 20
	bootstrap := brokertest.Start(t, func(c *broker.Config) { c.MaxRequestBytes, c.MemoryBytes = largest, largest })
	for range 3 {
		conn, err := net.Dial("tcp", bootstrap)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write(binary.BigEndian.AppendUint32(nil, largest))
		require.NoError(t, err)
	}
	_, err := kadm.NewClient(client(t, bootstrap)).ListTopics(within(t, 20*time.Second))
	require.NoError(t, err)
}
