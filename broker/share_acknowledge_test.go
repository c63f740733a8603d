package broker

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestBadAcknowledgementsChangeNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		w, other := q.worker(b.addr), q.worker(b.addr)
		w.fill(5, 5)
		require.Equal(t, "0-4 x1", w.fetch(1))
		require.Equal(t, "5-9 x1", other.fetch(1))
		good := ackOf(0, 0, ackAccept)
		for name, c := range map[string]struct {
			batch ackBatch
			want  error
		}{
			"overlapping":         {ackOf(0, 1, ackAccept), kerr.InvalidRequest},
			"reversed":            {ackOf(2, 1, ackAccept), kerr.InvalidRequest},
			"no type":             {ackOf(1, 2), kerr.InvalidRequest},
			"too few types":       {ackOf(1, 3, ackAccept, ackAccept), kerr.InvalidRequest},
			"unknown type":        {ackOf(1, 1, 5), kerr.InvalidRequest},
			"negative type":       {ackOf(1, 1, -1), kerr.InvalidRequest},
			"endless":             {ackOf(1, math.MaxInt64, ackAccept), kerr.InvalidRequest},
			"beyond the acquired": {ackOf(1, math.MaxInt64-1, ackAccept), kerr.InvalidRequest},
			"another member's":    {ackOf(4, 5, ackAccept), kerr.InvalidRecordState},
		} {
			require.Equal(t, c.want, w.errorOf(w.ackRequest(good, c.batch)), name)
		}
		unannounced := w.ackRequest(ackOf(0, 0, ackRenew))
		unannounced.IsRenewAck = false
		require.Equal(t, kerr.InvalidRequest, w.errorOf(unannounced))
		require.Equal(t, "0", q.stored())

		require.NoError(t, w.ack(1, 4, ackAccept))
		require.Equal(t, kerr.InvalidRecordState, w.ack(1, 1, ackRelease), "it is finished")
	})
}

func TestShareSessionErrors(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxShareSessions = 1 })
		b.addTopics(t, 2, 1)
		q := newQueue(t, b.embedded, b.Broker, "t0")
		w := q.worker(b.addr)
		require.Empty(t, w.poll())
		for name, c := range map[string]struct {
			change func(*kmsg.ShareFetchRequest)
			want   *kerr.Error
		}{
			"no group":              {func(r *kmsg.ShareFetchRequest) { r.GroupID = nil }, kerr.InvalidRequest},
			"empty member":          {func(r *kmsg.ShareFetchRequest) { r.MemberID = new("") }, kerr.InvalidRequest},
			"unknown mode":          {func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode = 2 }, kerr.InvalidRequest},
			"renewal that fetches":  {func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }, kerr.InvalidRequest},
			"unknown session":       {func(r *kmsg.ShareFetchRequest) { r.MemberID = new("x") }, kerr.ShareSessionNotFound},
			"wrong epoch":           {func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 7 }, kerr.InvalidShareSessionEpoch},
			"one session too many":  {opensAnotherSession, kerr.ShareSessionLimitReached},
			"acknowledging at once": {acknowledgesInFirstRequest, kerr.InvalidRequest},
		} {
			r := w.fetchRequest(1, 0)
			w.epoch--
			c.change(r)
			require.Equal(t, c.want.Message, acquiredIn(w.ask(r)), name)
		}
		w.topic[0]++
		require.Equal(t, kerr.UnknownTopicOrPartition.Message, w.fetch(1), "t1 has no row")
		w.topic[0], w.epoch = 9, 0
		require.Equal(t, kerr.UnknownTopicID.Message, w.fetch(1))
	})
}

func opensAnotherSession(r *kmsg.ShareFetchRequest) { r.MemberID, r.ShareSessionEpoch = new("x"), 0 }

func acknowledgesInFirstRequest(r *kmsg.ShareFetchRequest) {
	r.ShareSessionEpoch = 0
	r.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		{AcknowledgeTypes: []int8{ackAccept}},
	}
}

func TestLocksEndWithTheSession(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		closes, leaves, stays := q.worker(b.addr), q.worker(b.addr), q.worker(b.addr)
		stays.fill(2)
		require.Equal(t, "0-1 x1", closes.fetch(1))
		closes.epoch = -1
		require.NoError(t, closes.ack(0, 0, ackAccept))
		require.Equal(t, "1-1 x2", leaves.fetch(1))
		require.NoError(t, leaves.Close())
		require.Equal(t, "1-1 x3", stays.fetch(1))
		require.Equal(t, "1, 1-1 x2", q.stored())

		stays.epoch = 0 // a new session keeps the locks
		require.Empty(t, stays.poll())
		require.NoError(t, stays.ack(1, 1, ackAccept))
	})
}

func TestLocksExpireUnlessTheyAreRenewed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1, groupconfig.ShareLockDuration.Name, "2000")
		slow, other := q.worker(b.addr), q.worker(b.addr)
		slow.fill(2)
		require.Equal(t, "0-1 x1", slow.fetch(1))
		q.configure(groupconfig.ShareLockDuration.Name, "60000")
		require.Empty(t, other.poll()) // a new session reads the settings
		before := b.node.Status().AppliedIndex
		require.NoError(t, slow.ack(1, 1, ackRenew))
		require.Equal(t, before, b.node.Status().AppliedIndex, "a renewal is not stored")

		require.Equal(t, "0-0 x2", other.fetch(10))
		require.Equal(t, "0, 0-0 x1", q.stored())
		require.Equal(t, kerr.InvalidRecordState, slow.ack(0, 0, ackAccept))
		q.configure(groupconfig.ShareRenew.Name, "false")
		until(t, "renewing is off", func() bool { return errors.Is(slow.ack(1, 1, ackRenew), kerr.InvalidRecordState) })
		require.NoError(t, slow.ack(1, 1, ackAccept))
	})
}

func TestAcknowledgementIsAnsweredOnlyWhenStored(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", 1)
		plane, config := gatedPuts{nodes.nodes[0].Embedded, make(chan func(func() error) error)}, brokerConfig(t)
		config.NodeID, config.CommitInterval = "n0", time.Millisecond
		b, err := New(plane, nodes.bucket, config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		l := simtime.Listen(t)
		go b.Serve(l)
		until(t, "the broker is in service", b.brokers.InService)
		q := newQueue(t, plane.Embedded, b, "t0")
		w, other := q.worker(l.Addr().String()), q.worker(l.Addr().String())
		w.fill(2)
		require.Equal(t, "0-1 x1", w.fetch(1))

		r, unanswered := w.ackRequest(ackOf(0, 1, ackAccept, ackRelease)), make(chan string)
		w.send(r)
		plane.gate <- func(put func() error) error {
			unanswered <- "under way"
			return errors.Join(wake.Wait(t.Context(), unanswered), put(), errors.New("the response was lost"))
		}
		<-unanswered
		require.Empty(t, other.poll(), "a released record waits for its count to be stored")
		require.NoError(t, w.SetReadDeadline(time.Now().Add(20*time.Millisecond)))
		_, err = w.Read(make([]byte, 1))
		require.ErrorContains(t, err, "timeout")
		close(unanswered)
		plane.gate <- func(put func() error) error { return put() }
		require.NoError(t, firstError(w.receive(r)))
		require.Equal(t, "1, 1-1 x1", q.stored())
		require.Equal(t, "1-1 x2", other.fetch(1))
	})
}

func TestHolderNoticesAReset(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		w := q.worker(b.addr)
		w.fill(2)
		require.Equal(t, "0-1 x1", w.fetch(1))
		require.NoError(t, w.ack(0, 1, ackAccept))
		q.alter(ops.ShareReset, 0, 0)
		joins := q.worker(b.addr)
		var got string
		for got = joins.poll(); got == ""; got = joins.fetch(1) {
			require.Equal(t, "0", q.stored())
		}
		require.Equal(t, "0-1 x1", got, "a session that adds the partition checks it")

		q.alter(ops.ShareReset, 0, 1)
		require.Error(t, joins.ack(0, 1, ackAccept))
		require.Equal(t, "1", q.stored(), "the write was fenced")
		require.Equal(t, "1-1 x1", w.fetch(1))
		require.NoError(t, w.ack(1, 1, ackAccept))

		q.alter(ops.ShareReset, 0, 0)
		until(t, "the idle holder has noticed", func() bool { return w.poll() == "0-1 x1" })
	})
}

func TestLocksMoveWithTheLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", 1)
		all := []*remoteBroker{nodes.startBroker(t, "a"), nodes.startBroker(t, "b")}
		for _, b := range all {
			until(t, "the brokers know each other", func() bool { return len(b.brokers.List(t.Context())) == 2 })
		}
		q := newQueue(t, nodes.nodes[0].Embedded, all[0].Broker, "t0")
		topic, err := all[0].topics.Find(t.Context(), "t0", q.topic, 0)
		require.NoError(t, err)
		if all[0].brokers.Leaders(t.Context()).Of(topic, 0).ID != all[0].id() {
			all[0], all[1] = all[1], all[0]
		}
		before, after := q.worker(all[0].addr), q.worker(all[1].addr)
		before.fill(3)
		refused := after.ask(after.fetchRequest(1, patience)).(*kmsg.ShareFetchResponse).Topics[0].Partitions[0]
		require.Equal(t, kerr.NotLeaderForPartition.Code, refused.ErrorCode)
		require.Equal(t, [2]int32{-1, -1}, [2]int32{refused.CurrentLeader.LeaderID, refused.CurrentLeader.LeaderEpoch})
		require.Equal(t, "0-2 x1", before.fetch(1))
		require.NoError(t, before.ack(0, 1, ackRelease, ackAccept))

		all[0].withdraw()
		require.Equal(t, kerr.NotLeaderForPartition, before.ack(2, 2, ackAccept))
		until(t, "the other broker delivers", func() bool { return after.poll() == "0-0 x2, 2-2 x1" })
	})
}

func TestIdleMembersCostNoEntryAndNoGet(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 4)
		w := q.worker(b.addr)
		w.partitions = []int32{0, 1, 2, 3}
		w.fill(1)
		require.Equal(t, "0-0 x1", w.fetch(1))
		checks := func() int { return metric(t, b.registry, "cpnode_requests_total", "get-share-partitions") }
		index, gets, before := b.node.Status().AppliedIndex, b.bucket.gets.Load(), checks()
		until(t, "the claims were checked", func() bool { return w.poll() == "" && checks() > before })
		require.Equal(t, index, b.node.Status().AppliedIndex)
		require.Equal(t, gets, b.bucket.gets.Load())
	})
}
