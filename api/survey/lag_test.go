package survey

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// merge replaces n batches of topic "a", from the one with that id on.
func (s *state) merge(first, n int) {
	s.post("merge-batches", `{"object_key":"merged-%d","uploader_broker_id":1,"file_size":%d,
		"batches":[{"topic_id":"%s","partition":0,"first_batch_id":%[1]d,"replaced":%[4]d,"byte_offset":0,"byte_size":%[2]d}]}`, first, 100*n, idOf("a"), n)
}

func lagsOf(o Overview) []string {
	return column(o.Groups, func(g GroupLag) string { return fmt.Sprintf("%s %ds %t", g.GroupID, g.LagMs/1000, g.Estimated) })
}

func TestMergingHidesNoLag(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	s.clock.Advance(time.Hour)
	s.produce("a", 1) // offsets 0 to 9, 121 s before the survey
	s.clock.Advance(5 * time.Second)
	s.consume("caught-up", "a", 10)
	s.clock.Advance(4 * time.Second)
	s.produce("a", 1) // 112 s
	s.clock.Advance(9 * time.Second)
	s.produce("a", 1) // 103 s
	s.consume("before", "a", 15)
	s.consume("commits-again", "a", 15)
	s.consume("goes-back", "a", 25)
	s.after(0)
	s.merge(1, 3)
	s.consume("commits-again", "a", 15)
	s.consume("goes-back", "a", 5)
	s.consume("from-the-start", "a", 0)
	s.consume("after", "a", 25)
	o := s.after(103 * time.Second)
	require.Equal(t, []string{"from-the-start 121s false", "goes-back 121s true", "after 121s true",
		"caught-up 116s true", "before 112s true", "commits-again 112s true"}, lagsOf(o))
	require.Equal(t, []string{"growing", "growing", "growing"}, column(o.Groups, func(g GroupLag) string { return g.Trend })[3:])
	require.EqualValues(t, 100, slices.Max(o.BytesWritten), "a merge is no write of a client")
	s.merge(4, 1)
	require.Equal(t, lagsOf(o), lagsOf(s.after(0)), "merged again")
}

func TestLagInBatchesThatWereMergedBelowLevel7(t *testing.T) {
	s := newState(t)
	const levelOfRelease020 = 6 // its merged batches have no times, and stay in the state after an upgrade
	require.NoError(t, s.store.Update(func(tx *store.WriteTx) error { tx.SetFeatureLevel(levelOfRelease020); return nil }))
	s.create("a", 1)
	for range 4 {
		s.clock.Advance(10 * time.Second)
		s.produce("a", 1)
	}
	s.merge(1, 2)
	s.merge(3, 2)
	s.consume("first", "a", 0)
	s.consume("second", "a", 20)
	require.Equal(t, []string{"first 40s true", "second 20s true"}, lagsOf(s.after(0)),
		"since the topic was created; since the batch before")
}

func TestLagMetrics(t *testing.T) {
	s := newState(t)
	s.create("a", 2)
	s.create("b", 1)
	s.produce("a", 2)
	s.clock.Advance(time.Minute)
	s.produce("b", 1)
	s.clock.Advance(1500 * time.Millisecond)
	s.consume("both", "a", 4, 10)
	s.consume("both", "b", 7)
	s.consume("done", "a", 10, 10)
	leads := true
	c := &lagCollector{&Surveyor{read: s.read, clock: s.clock, last: emptySurvey()}, func() bool { return leads }, 2}
	series := func(want string, names ...string) {
		t.Helper()
		found, err := testutil.CollectAndFormat(c, expfmt.TypeTextPlain, names...)
		require.NoError(t, err)
		var lines []string
		for line := range strings.Lines(string(found)) {
			if value, ok := strings.CutPrefix(line, "cpnode_consumer_group_"); ok {
				lines = append(lines, strings.TrimSpace(value))
			}
		}
		require.Equal(t, want, strings.Join(lines, "; "))
	}
	const prefix = "cpnode_consumer_group_lag_"
	series(`lag_omitted 1; lag_records{group="both",topic="a"} 6; lag_records{group="both",topic="b"} 3`,
		prefix+"records", prefix+"omitted")
	s.clock.Advance(500 * time.Millisecond) // too early for the next walk
	series(`lag_seconds{group="both",topic="a"} 62; lag_seconds{group="both",topic="b"} 2`, prefix+"seconds")
	leads = false
	reads := s.reads.Load()
	s.clock.Advance(time.Minute)
	series(`lag_omitted 0`, prefix+"records", prefix+"omitted")
	require.Equal(t, reads, s.reads.Load())
}

func TestAbandonedGroupsHideNoLiveOne(t *testing.T) {
	s := &Survey{all: Overview{Groups: []GroupLag{
		{GroupID: "abandoned", topics: []string{"a"}, lags: []topicLag{{9, 9000}}},
		{GroupID: "live", Members: 1, topics: []string{"a"}, lags: []topicLag{{1, 1000}}},
	}}}
	require.Equal(t, "live", s.lagPairs()[0].group.GroupID)
}

func TestGroupIDsAreEscapedInLabels(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	s.produce("a", 1)
	s.consume("g\x1b[2J\n", "a", 1)
	c := &lagCollector{&Surveyor{read: s.read, clock: s.clock, last: emptySurvey()}, func() bool { return true }, 2}
	found, err := testutil.CollectAndFormat(c, expfmt.TypeTextPlain, "cpnode_consumer_group_members")
	require.NoError(t, err)
	require.Contains(t, string(found), `{group="\"g\\x1b[2J\\n\""}`)
}

func TestPartitionsWithoutACommitLag(t *testing.T) {
	s := newState(t)
	for _, topic := range []string{"a", "b", "c", "d"} {
		s.create(topic, 2)
		s.produce(topic, 2)
	}
	s.consume("g", "b", 10)
	require.Equal(t, []string{"g 60s false"}, lagsOf(s.after(time.Minute)))
	require.EqualValues(t, 10, s.last.all.Groups[0].LagRecords)

	require.NoError(t, s.store.Update(func(tx *store.WriteTx) error {
		g, _, err := tx.Group("g")
		require.NoError(t, err)
		g.Members, g.EmptySince = 1, store.Absent
		return tx.PutGroup("g", g)
	}))
	s.surveyor.SetSources(Sources{AssignedTopics: func(*store.ReadTx, string) []string { return []string{"d", "gone", "b", "a"} }})
	g := s.after(0).Groups[0]
	require.Equal(t, []string{"a", "b", "d"}, g.topics)
	require.Equal(t, []topicLag{{20, 60_000}, {10, 60_000}, {20, 60_000}}, g.lags)
}

func TestMembersCountAsRowsOfAWalk(t *testing.T) {
	s := newState(t)
	s.create("a", 1)
	for _, id := range []string{"x", "y", "z"} {
		s.consume(id, "a", 0)
		require.NoError(t, s.store.Update(func(tx *store.WriteTx) error {
			g, _, err := tx.Group(id)
			require.NoError(t, err)
			g.Members, g.EmptySince = MaxRows, store.Absent
			return tx.PutGroup(id, g)
		}))
	}
	transactions := map[int64]bool{}
	s.surveyor.SetSources(Sources{AssignedTopics: func(*store.ReadTx, string) []string {
		transactions[s.reads.Load()] = true
		return nil
	}})
	require.Len(t, s.walk(MaxRows).all.Groups, 3)
	require.Len(t, transactions, 3)
}

func TestLagOfAShareGroup(t *testing.T) {
	s := newState(t)
	s.create("a", 3)
	s.produce("a", 3)
	s.clock.Advance(time.Minute)
	s.produce("a", 3)
	s.post("claim-groups", `{"groups":[{"group_id":"g","broker_id":1,"broker_epoch":1}]}`)
	s.do(&ops.PutGroupRequest{GroupID: "g", GroupEpoch: 2, Type: ops.ShareGroupType, Sequence: 1})
	s.do(&ops.AlterSharePartitionsRequest{GroupID: "g", GroupEpoch: 2, Action: ops.ShareCreate, Partitions: []ops.AlterSharePartition{
		{TopicID: idOf("a")}, {TopicID: idOf("a"), Partition: 1, StartOffset: -1}}})
	s.do(&ops.PutSharePartitionsRequest{Partitions: []ops.PutSharePartition{{
		GroupID: "g", TopicID: idOf("a"), HolderEpoch: 3, Sequence: 1, StartOffset: 12,
		Runs: []ops.ShareRun{{FirstOffset: 12, LastOffset: 13, DeliveryCount: 1}, {FirstOffset: 14, LastOffset: 18, Finished: true}},
	}}})
	require.Equal(t, []string{"g 65s false"}, lagsOf(s.after(5*time.Second)))
	require.Equal(t, []topicLag{{3 + 20, 65_000}}, s.last.all.Groups[0].lags, "partition 2 has no row, and starts at its first record")
	require.EqualValues(t, 3, s.last.all.Groups[0].Partitions)
	for reset, want := range map[string]string{
		"latest": "23 false", "earliest": "43 false", "by_duration:PT1S": "23 false", "by_duration:P36500D": "43 false",
	} {
		require.NoError(t, s.store.Update(func(tx *store.WriteTx) error {
			return tx.PutGroupConfig("g", map[string]string{"share.auto.offset.reset": reset})
		}))
		g := s.after(0).Groups[0]
		require.Equal(t, want, fmt.Sprint(g.LagRecords, g.Estimated), "partition 1 has no start offset, and starts at %s", reset)
	}

	s.create("b", 1)
	s.do(&ops.PutGroupRequest{GroupID: "g", GroupEpoch: 2, Type: ops.ShareGroupType, Sequence: 2, Follows: 1, Members: 1})
	var assigned []string
	s.surveyor.SetSources(Sources{AssignedTopics: func(*store.ReadTx, string) []string { return assigned }})
	require.Equal(t, []string{"a"}, s.after(0).Groups[0].topics, "its member has no assignment yet")
	assigned = []string{"b"}
	s.after(0)
	require.Equal(t, []string{"b"}, s.last.all.Groups[0].topics, "it has dropped the other topic")
	require.Zero(t, s.last.all.Groups[0].LagRecords)
}
