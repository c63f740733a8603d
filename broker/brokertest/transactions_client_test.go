package brokertest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/broker/brokertest"
)

// transactionVersions make franz-go use either version of the transaction protocol.
var transactionVersions = map[string]kgo.Opt{
	"version 1": kgo.MaxVersions(kversion.V3_7_0()), "version 2": kgo.MaxVersions(kversion.Stable()),
}

func readCommitted(t *testing.T, bootstrap, topic string, records int) (values []string) {
	c := client(t, bootstrap, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx := within(t, 30*time.Second); len(values) < records; {
		fetches := c.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func TestFranzGoCommitsAbortsAndIsFenced(t *testing.T) {
	t.Parallel()
	bootstrap := brokertest.Start(t)
	for name, version := range transactionVersions {
		t.Run(name, func(t *testing.T) {
			ctx, topic := within(t, 30*time.Second), "orders"+name[len(name)-1:]
			producer := func() *kgo.Client {
				return client(t, bootstrap, version, kgo.TransactionalID(name), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
			}
			write := func(c *kgo.Client, value string) {
				require.NoError(t, c.BeginTransaction())
				require.NoError(t, c.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			}
			first, second := producer(), producer()
			for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
				write(first, fmt.Sprint(i))
				require.NoError(t, first.EndTransaction(ctx, end))
			}
			_, epoch, err := first.ProducerID(ctx)
			require.NoError(t, err)
			require.Equal(t, map[string]int16{"version 1": 0, "version 2": 3}[name], epoch)
			write(first, "zombie")
			write(second, "successor")
			require.ErrorIs(t, first.EndTransaction(ctx, kgo.TryCommit), kerr.ProducerFenced)
			require.NoError(t, second.EndTransaction(ctx, kgo.TryCommit))
			require.Equal(t, []string{"0", "2", "successor"}, readCommitted(t, bootstrap, topic, 3))
		})
	}
}

func TestFranzGoCopiesExactlyOnce(t *testing.T) {
	t.Parallel()
	bootstrap := brokertest.Start(t)
	source, want := client(t, bootstrap, kgo.DefaultProduceTopic("source"), kgo.ProducerLinger(0)), []string{"a", "b", "c", "d"}
	for _, value := range want {
		require.NoError(t, source.ProduceSync(within(t, 30*time.Second), kgo.StringRecord(value)).FirstErr())
	}
	for name, version := range transactionVersions {
		t.Run(name, func(t *testing.T) {
			ctx, topic := within(t, 30*time.Second), "copy"+name[len(name)-1:]
			s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(bootstrap), version,
				kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond),
				kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("source"),
				kgo.DefaultProduceTopic(topic), kgo.FetchMaxWait(50*time.Millisecond))
			require.NoError(t, err)
			defer s.Close()
			for attempt, copied := 0, 0; copied < len(want); attempt++ {
				records := s.PollRecords(ctx, 2).Records()
				require.NoError(t, s.Begin())
				for _, r := range records {
					require.NoError(t, s.ProduceSync(ctx, kgo.SliceRecord(r.Value)).FirstErr())
				}
				committed, err := s.End(ctx, attempt%2 == 1)
				require.NoError(t, err)
				if committed {
					copied += len(records)
				}
			}
			require.Equal(t, want, readCommitted(t, bootstrap, topic, len(want)))
			offsets, err := kadm.NewClient(source).FetchOffsets(kadm.RequireStable(ctx), name)
			require.NoError(t, err)
			require.EqualValues(t, len(want), offsets["source"][0].At)
		})
	}
}

func TestEachBrokerListsItsShareOfTransactions(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: starts three nodes")
	}
	t.Parallel()
	const ids = 20
	bootstrap, ctx := brokertest.StartCluster(t, 3).Bootstrap(), within(t, time.Minute)
	for i := range ids {
		_, _, err := client(t, bootstrap, kgo.TransactionalID(fmt.Sprint("app", i))).ProducerID(ctx)
		require.NoError(t, err)
	}
	admin := client(t, bootstrap)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		shards, listed := admin.RequestSharded(ctx, kmsg.NewPtrListTransactionsRequest()), 0
		require.Len(t, shards, 3)
		for _, shard := range shards {
			require.NoError(t, shard.Err)
			share := shard.Resp.(*kmsg.ListTransactionsResponse).TransactionStates
			require.NotEmpty(t, share)
			listed += len(share)
		}
		require.Equal(t, ids, listed)
	}, 30*time.Second, 50*time.Millisecond)
}
