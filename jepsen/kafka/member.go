package kafka

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/history"
)

// Membership is what a member of a consumer group does.
type Membership struct {
	Group, Name, Topic string
	Zone               string // whose brokers it uses; empty: all
	// Static members keep their partitions while they are away for less than Session.
	Static  bool
	Session time.Duration // session.timeout.ms; 0: the library's
}

const (
	polledAtOnce   = 500 // records
	commitChance   = 0.3 // after a poll
	pollFor        = time.Second
	commitFor      = 10 * time.Second
	librarySession = 45 * time.Second
)

// Member reads its partitions from where the group was, and commits now and then, until Leave.
type Member struct {
	Membership
	clients *Clients
	client  *kgo.Client
	id      int
	working context.Context
	end     context.CancelFunc
	over    sync.WaitGroup
	close   func() // closeClient, once

	mu    sync.Mutex
	owned map[int32]*ownership
}

// ownership is a partition while the member has it.
type ownership struct {
	since     int64
	next      int64 // offset to read; -1: the log start
	committed int64
}

// Join starts a member.
func (c *Clients) Join(what Membership) (*Member, error) {
	what.Session = cmp.Or(what.Session, librarySession)
	m := &Member{Membership: what, clients: c, owned: map[int32]*ownership{}}
	m.working, m.end = context.WithCancel(context.Background())
	options := []kgo.Opt{
		kgo.ConsumerGroup(what.Group), kgo.ConsumeTopics(what.Topic),
		kgo.SessionTimeout(what.Session), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(m.assigned), kgo.OnPartitionsRevoked(m.revoked),
		kgo.OnPartitionsLost(m.lost), kgo.AdjustFetchOffsetsFn(m.begins),
	}
	if what.Static {
		options = append(options, kgo.InstanceID(what.Name))
	}
	var err error
	if m.client, m.id, err = c.In(what.Zone).client(options...); err != nil {
		return nil, err
	}
	m.over.Go(m.run)
	m.close = c.closers.add(m.closeClient)
	return m, nil
}

func (m *Member) run() {
	for m.working.Err() == nil {
		ctx, cancel := context.WithTimeout(m.working, pollFor)
		begin := m.clients.recorder.Now()
		m.polled(begin, m.client.PollRecords(ctx, polledAtOnce))
		cancel()
		if rand.Float64() < commitChance {
			m.commit(nil)
		}
		m.client.AllowRebalance()
	}
}

// polled writes down what came, a line for each partition. A poll without records says nothing.
func (m *Member) polled(begin int64, fetches kgo.Fetches) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if o := m.owned[p.Partition]; o != nil && len(p.Records) > 0 {
			o.next = m.clients.polled(m.id, begin, p, history.Poll{Group: m.Group, From: max(0, o.next)})
		}
	})
}

func (m *Member) op(name string, partition int32, begin int64) *history.Record {
	return &history.Record{Client: m.id, Op: name, Logs: at(m.Topic, partition), Invoke: begin}
}

func (m *Member) assigned(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions[m.Topic] {
		m.owned[p] = &ownership{since: m.clients.recorder.Now(), next: -1}
	}
}

// begins writes down the offsets at which the group was.
func (m *Member) begins(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p, offset := range offsets[m.Topic] {
		if o := m.owned[p]; o != nil {
			o.next = max(-1, offset.EpochOffset().Offset) // below 0 is the library's word for the log start
			o.committed = o.next
			m.clients.done(m.op(history.KafkaCommitted, p, o.since), &history.GroupRef{Group: m.Group},
				&history.CommittedOffset{Group: m.Group, Offset: o.next}, nil)
		}
	}
	return offsets, nil
}

// commit commits what was read of these partitions; nil: of all.
func (m *Member) commit(partitions []int32) {
	offsets := map[int32]kgo.EpochOffset{}
	m.mu.Lock()
	for p, o := range m.owned {
		if o.next > o.committed && (partitions == nil || slices.Contains(partitions, p)) {
			offsets[p] = kgo.EpochOffset{Epoch: -1, Offset: o.next}
		}
	}
	m.mu.Unlock()
	if len(offsets) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitFor)
	defer cancel()
	begin := m.clients.recorder.Now()
	m.client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{m.Topic: offsets},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, err error) {
			for p, offset := range offsets {
				m.committed(begin, p, offset.Offset, errorOf(answer, p, err))
			}
		})
}

// errorOf is what became of the commit of one partition.
func errorOf(answer *kmsg.OffsetCommitResponse, partition int32, err error) error {
	if err != nil {
		return err
	}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if p.Partition == partition {
				return kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return kerr.UnknownServerError
}

// committed writes down a commit. One that was refused may have been carried out before: the
// library asks more than once.
func (m *Member) committed(begin int64, partition int32, offset int64, err error) {
	m.clients.done(m.op(history.KafkaCommit, partition, begin), &history.CommittedOffset{Group: m.Group, Offset: offset}, none{}, err)
	m.mu.Lock()
	defer m.mu.Unlock()
	if o := m.owned[partition]; o != nil && err == nil {
		o.committed = offset
	}
}

// revoked lets go of partitions, after a last commit.
func (m *Member) revoked(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	if len(partitions[m.Topic]) > 0 {
		m.commit(partitions[m.Topic])
	}
	m.lost(ctx, client, partitions)
}

func (m *Member) lost(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions[m.Topic] {
		if o := m.owned[p]; o != nil {
			m.clients.done(m.op(history.KafkaOwn, p, o.since),
				&history.Own{Group: m.Group, Member: m.Name, SessionMs: m.Session.Milliseconds()}, none{}, nil)
			delete(m.owned, p)
		}
	}
}

// Leave ends the member. A static one does not tell its group.
func (m *Member) Leave() { m.close() }

func (m *Member) closeClient() {
	m.end()
	m.over.Wait()
	m.client.CloseAllowingRebalance()
}
