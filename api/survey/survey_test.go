package survey

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestATransactionCountsOnlyPartitionsOfVisibleTopics(t *testing.T) {
	s := newState(t)
	s.create("own", 1)
	s.create("other", 2)
	s.do(&ops.InitProducerRequest{TransactionalID: "t", TimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1})
	add := &ops.AddToTransactionRequest{TransactionalID: "t"}
	add.Partitions = []ops.LogRef{{TopicID: idOf("own")}, {TopicID: idOf("other")}, {TopicID: idOf("other"), Partition: 1}}
	require.NoError(t, s.store.View(func(tx *store.ReadTx) error {
		row, _, err := tx.Transaction("t")
		add.ProducerID = row.Producer.ID
		return err
	}))
	s.do(add)
	s.after(time.Second)
	without := func(hidden string) int64 {
		return s.last.Restrict(func(_, name string) bool { return name != hidden }).all.Waiting[4].Items[0].Partitions
	}
	require.EqualValues(t, 1, without("other"))
	require.EqualValues(t, 3, without("nothing"))
	require.Equal(t, []string{"other", "own"}, s.last.all.Waiting[4].Items[0].Topics)
	require.Equal(t, []string{"own"}, s.last.Restrict(func(_, name string) bool { return name != "other" }).all.Waiting[4].Items[0].Topics)
	s.last.all.Waiting[4].Items[0].partitionsByTopic = nil // as for a transaction that is too large to look up
	require.EqualValues(t, 0, without(ops.ClusterName))
	require.EqualValues(t, 3, without("nothing"))
}

func TestGroupsAreRankedByTime(t *testing.T) {
	s := newState(t)
	for _, topic := range []string{"a", "cut", "gone"} {
		s.create(topic, 3)
		s.produce(topic, 3)
	}
	s.clock.Advance(time.Minute)
	s.produce("a", 2)
	s.produce("cut", 1)
	s.consume("few-and-old", "a", 20, 20, 9)
	s.consume("many-and-new", "a", 10, 10, 10)
	s.consume("many-and-new", "gone", 0, 0)
	s.consume("", "a", 20, math.MaxInt64, 10)
	s.consume("overtaken", "cut", 0, 10, 10)
	s.post("delete-records", `{"requests":[{"topic_id":"%s","partition":0,"offset":15}]}`, idOf("cut"))
	s.do(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{idOf("gone")}})
	require.Equal(t, []string{
		"few-and-old: 61000 ms at a/2, 1 in 3", "many-and-new: 1000 ms at a/0, 20 in 3",
		"overtaken: 1000 ms at cut/0, 5 in 3", ": 0 ms at /0, 0 in 3",
	}, column(s.after(time.Second).Groups, func(g GroupLag) string {
		return fmt.Sprintf("%s: %d ms at %s/%d, %d in %d", g.GroupID, g.LagMs, g.WorstTopic, g.WorstPartition, g.LagRecords, g.Partitions)
	}))
	id := func(g GroupLag) string { return g.GroupID }
	require.Equal(t, []string{"few-and-old"}, column(s.last.Select(Selection{Limit: 1}).Groups, id))
	require.Equal(t, []string{"many-and-new"}, column(s.last.Select(Selection{Limit: 1, Match: "new"}).Groups, id))
	require.Equal(t, []string{"overtaken"}, column(s.last.Select(Selection{Limit: 9, Topic: "cut"}).Groups, id))
}

func TestTrendsAndRates(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	for range 4 {
		s.produce("a", 1)
		s.clock.Advance(20 * time.Second)
	}
	for _, group := range []string{"stands", "follows", "hurries"} {
		s.consume(group, "a", 0)
		s.rebalance(group, 1)
	}
	require.Zero(t, s.after(0).WindowMs)
	require.Empty(t, s.after(time.Second).Groups[0].Trend, "too early to tell")
	s.produce("a", 1)
	s.create("b", 7)
	s.produce("b", 7)
	s.consume("follows", "a", 10)
	s.consume("hurries", "a", 30)
	s.consume("new", "a", 50)
	o := s.after(19 * time.Second)
	require.Equal(t, []string{"stands growing 0", "follows steady 10", "hurries shrinking 30", "new  -1"},
		column(o.Groups, func(g GroupLag) string { return fmt.Sprintf("%s %s %d", g.GroupID, g.Trend, g.RecordsRead) }))
	require.Equal(t, [][]int64{{7, 700, 70, 70}, {1, 500, 50, 10}},
		column(o.Topics, func(t TopicSize) []int64 { return []int64{t.Partitions, t.Bytes, t.Records, t.RecordsWritten} }))
	require.Equal(t, []int64{20_000, 80, 40, 1200, 8}, []int64{o.WindowMs, o.RecordsWritten, o.RecordsRead, o.Bytes, o.PartitionCount})
	require.Equal(t, []int64{10: 100, 20: 100, 30: 100, 40: 100, 50: 800, 59: 0}, o.BytesWritten)
	for range 30 {
		o = s.after(10 * time.Second)
	}
	require.Zero(t, o.RecordsWritten)
	require.Equal(t, make([]int64, slots), o.BytesWritten)
	require.Len(t, s.last.baselines, 3)
}

func TestWhatWaitsBecomesLate(t *testing.T) {
	s := newState(t)
	s.create("a", 2)
	s.produce("a", 2)
	s.do(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{idOf("a")}})
	deleted := s.now()
	s.schedule.Purge = Pace{Interval: time.Minute}
	o := s.after(12 * time.Minute)
	require.Empty(t, o.Topics)
	require.Equal(t, Backlog{Kind: "purge", Count: 1, Matching: 1,
		Items: []WaitingItem{{Name: "a", Partitions: 2, Bytes: 200, Since: deleted, DueAt: deleted}}}, o.Waiting[0])
	require.True(t, s.after(time.Second).Waiting[0].Late)

	s.do(&ops.PurgeDeletedLogsRequest{})
	marked := s.now()
	o = s.after(time.Hour)
	require.Zero(t, o.Waiting[0].Count)
	require.Equal(t, Backlog{Kind: "clean", Count: 1, Matching: 1,
		Items: []WaitingItem{{Name: "file 1", Bytes: 200, Since: marked, DueAt: unknown}}}, o.Waiting[1], "no cleaner runs")
	s.schedule.Clean = Pace{Grace: time.Hour, Interval: time.Minute}
	require.False(t, s.after(0).Waiting[1].Late)
	require.True(t, s.after(time.Hour).Waiting[1].Late)
}

func TestTopicInTheTrashIsNotLate(t *testing.T) {
	s := newState(t)
	s.schedule.Purge = Pace{Interval: time.Minute}
	s.create("a", 1)
	s.post("trash-topics", `{"topic_ids":["%s"]}`, idOf("a"))
	deleted := s.now()
	require.Equal(t, []WaitingItem{{Name: "a", Partitions: 1, Bytes: 0, Since: deleted, DueAt: deleted + 86_400_000}},
		s.after(23 * time.Hour).Waiting[0].Items)
	require.True(t, s.after(2 * time.Hour).Waiting[0].Late)
}

func TestSwitchThenPrune(t *testing.T) {
	s, id := newState(t), idOf("classic")
	s.create("untiered", 1)
	s.produce("untiered", 1)
	s.post("register-partitions", `{"topic_id":"%s","topic_name":"classic","config":{"remote.storage.enable":"true"},
		"partitions":[{"partition":0,"replicas":[1]},{"partition":1,"replicas":[1]}]}`, id)
	require.Zero(t, s.after(0).Waiting[3].Count)
	s.post("begin-switch", `{"topic_id":"%s"}`, id)
	seen := s.after(time.Second).SurveyedAt
	const leader = `{"requests":[{"topic_id":"%s","partition":0,"broker_id":1,"leader_epoch":1,"log_start_offset":0,%s}]}`
	s.post("commit-seal", leader, id, `"diskless_start_offset":50,"producer_states":[]`)
	s.produce("classic", 1)
	o := s.after(time.Second)
	require.Equal(t, []WaitingItem{{Name: "classic", Partitions: 2, Bytes: unknown, Since: seen, DueAt: unknown}}, o.Waiting[3].Items)
	require.Zero(t, o.Waiting[2].Count)
	require.EqualValues(t, 10, o.RecordsWritten, "the classic records are not new")
	s.post("commit-prefix-in-remote-storage", leader, id, `"highest_remote_offset":49`)
	o = s.after(time.Second)
	require.EqualValues(t, 1, o.Waiting[3].Items[0].Partitions)
	require.Equal(t, []WaitingItem{{Name: "classic", Partitions: 1, Bytes: 100, Since: seen, DueAt: unknown}}, o.Waiting[2].Items)
}

func TestTransactionsAreShort(t *testing.T) {
	s := newState(t)
	s.create("a", 500)
	s.consume("g", "a", make([]int64, 500)...)
	s.walk(10)
	require.Greater(t, s.reads.Load(), int64(100))
}

func TestSurveyorRestsAndForgets(t *testing.T) {
	s := newState(t)
	var broken error
	surveyor := New(func(fn func(*store.ReadTx) error) error { return errors.Join(s.read(fn), broken) })
	surveyor.clock = s.clock
	first, err := surveyor.Latest()
	require.NoError(t, err)
	s.create("a", 1)
	again, _ := surveyor.Latest()
	require.Same(t, first, again)
	s.clock.Advance(minPause)
	next, _ := surveyor.Latest()
	require.EqualValues(t, 1, next.all.TopicCount)

	broken = errors.New("closed")
	s.clock.Advance(minPause)
	_, err = surveyor.Latest()
	require.ErrorIs(t, err, broken)

	reads := s.reads.Load()
	s.clock.Advance(idleTimeout)
	require.Eventually(t, func() bool {
		surveyor.mu.Lock()
		defer surveyor.mu.Unlock()
		return surveyor.last != next
	}, time.Minute, time.Millisecond)
	require.Equal(t, reads, s.reads.Load(), "nobody has looked")
}

func TestNobodyWaitsForALongWalk(t *testing.T) {
	s, goOn := newState(t), make(chan struct{})
	surveyor := New(func(fn func(*store.ReadTx) error) error { <-goOn; return s.read(fn) })
	surveyed := func() bool {
		last, err := surveyor.Latest()
		return err == nil && last.Select(Selection{Limit: 1}).SurveyedAt != unknown
	}
	require.False(t, surveyed())
	require.Nil(t, surveyor.startScanIfDue(), "one walk at a time")
	close(goOn)
	require.Eventually(t, surveyed, time.Minute, time.Millisecond)
}

// BenchmarkSurvey has 100,000 partitions with a batch each, and then a group behind in each of them.
func BenchmarkSurvey(b *testing.B) {
	s := newState(b)
	walk := func(b *testing.B) {
		s.reads.Store(0)
		for b.Loop() {
			s.last = s.walk(MaxRows)
		}
		b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(s.reads.Load()), "us/transaction")
	}
	for i := range 1000 {
		s.create(fmt.Sprint("t", i), 100)
		s.produce(fmt.Sprint("t", i), 100)
	}
	b.Run("topics", walk)
	for i := range 1000 {
		s.consume(fmt.Sprint("g", i), fmt.Sprint("t", i), make([]int64, 100)...)
	}
	b.Run("and-groups", walk)
	b.Run("answer", func(b *testing.B) {
		for b.Loop() {
			s.last.Select(Selection{Limit: 5})
		}
	})
}

func TestOldestOpenTransactionComesFirst(t *testing.T) {
	s := newState(t)
	require.Len(t, s.after(0).Waiting, 4)
	began := s.now()
	for _, id := range []string{"old", "new"} {
		s.do(&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1})
		var producer store.ProducerEpoch
		require.NoError(t, s.store.View(func(tx *store.ReadTx) error {
			row, _, err := tx.Transaction(id)
			producer = row.Producer
			return err
		}))
		s.do(&ops.AddToTransactionRequest{TransactionalID: id, ProducerID: producer.ID})
		s.after(time.Second)
	}
	open := s.after(0).Waiting[4]
	require.EqualValues(t, 2, open.Count)
	require.Equal(t, WaitingItem{Name: "old", Bytes: unknown, Since: began, DueAt: began + 60_000, partitionsByTopic: map[string]int64{}},
		open.Items[0])
}
