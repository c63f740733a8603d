package kafka

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// consumerGroup is members that send what Java's do with group.protocol=consumer, each on a bare connection. They give
// up a partition as soon as they are told to.
type consumerGroup struct {
	interval   time.Duration // of heartbeats; 0: as the coordinator says
	id, addr   string
	topics     []string
	partitions int
	ctx        context.Context
	stop       context.CancelFunc
	running    *errgroup.Group

	mu       sync.Mutex
	members  []*groupMember
	released map[ops.LogRef]time.Time
	unowned  latencies // from a release to the next grant
	answers  latencies // of heartbeats that changed nothing
}

type groupMember struct {
	epoch int32
	has   map[ops.LogRef]bool
}

// newGroup returns once the group's coordinator serves.
func (p *peer) newGroup(ctx context.Context, admin *kadm.Client, topics []string, partitions int) (*consumerGroup, error) {
	g := &consumerGroup{id: rand.Text(), topics: topics, partitions: partitions, released: map[ops.LogRef]time.Time{}}
	ctx, g.stop = context.WithCancel(ctx)
	g.running, g.ctx = errgroup.WithContext(ctx)
	p.onClose(func() { _ = g.close() })
	return g, localcluster.Eventually(ctx, "a coordinator", func() (bool, error) {
		found := admin.FindGroupCoordinators(ctx, g.id)[g.id]
		_, err := admin.FetchOffsets(ctx, g.id)
		g.addr = net.JoinHostPort(found.Host, fmt.Sprint(found.Port))
		return found.Err == nil && (err == nil || errors.Is(err, kerr.GroupIDNotFound)), nil
	})
}

func (g *consumerGroup) close() error {
	g.stop()
	return g.running.Wait()
}

// join starts a member after a delay.
func (g *consumerGroup) join(after time.Duration) {
	m := &groupMember{}
	g.mu.Lock()
	g.members = append(g.members, m)
	g.mu.Unlock()
	g.running.Go(func() error {
		sleep.For(g.ctx, after)
		if err := g.run(m); g.ctx.Err() == nil {
			return err
		}
		return nil
	})
}

func (g *consumerGroup) run(m *groupMember) error {
	conn, err := new(net.Dialer).DialContext(g.ctx, "tcp", g.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(g.ctx, func() { conn.Close() })()
	c := bareConn{conn: conn, in: bufio.NewReaderSize(conn, 512), formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench"))}
	r := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: g.id, MemberID: rand.Text(), RebalanceTimeoutMillis: 300_000, SubscribedTopicNames: g.topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	for {
		response, sent := &kmsg.ConsumerGroupHeartbeatResponse{Version: r.Version}, time.Now()
		if err := c.exchange(r, response); err != nil {
			return err
		}
		wait := time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond
		if err := kerr.ErrorForCode(response.ErrorCode); kerr.IsRetriable(err) {
			wait = 100 * time.Millisecond
		} else if err != nil {
			return err
		} else {
			r.MemberEpoch, r.RebalanceTimeoutMillis, r.SubscribedTopicNames = response.MemberEpoch, -1, nil
			if r.Topics = g.take(m, response, sent); r.Topics != nil {
				continue
			}
		}
		if err := sleep.For(g.ctx, cmp.Or(g.interval, wait)); err != nil {
			return err
		}
	}
}

// take returns what the member must acknowledge; nil if its partitions are the same.
func (g *consumerGroup) take(m *groupMember, response *kmsg.ConsumerGroupHeartbeatResponse, sent time.Time) (owned []kmsg.ConsumerGroupHeartbeatRequestTopic) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.epoch = response.MemberEpoch; response.Assignment == nil {
		g.answers = append(g.answers, time.Since(sent))
		return nil
	}
	had := m.has
	m.has, owned = map[ops.LogRef]bool{}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range response.Assignment.Topics {
		owned = append(owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		for _, number := range t.Partitions {
			log := ops.LogRef{TopicID: t.TopicID, Partition: number}
			if at, ok := g.released[log]; ok {
				g.unowned = append(g.unowned, time.Since(at))
			}
			m.has[log] = true
			delete(g.released, log)
			delete(had, log)
		}
	}
	for log := range had {
		g.released[log] = time.Now()
	}
	return owned
}

// awaitStable returns when all members have one epoch, and their shares of all partitions.
func (g *consumerGroup) awaitStable() error {
	for sleep.For(g.ctx, 10*time.Millisecond) == nil {
		g.mu.Lock()
		held, share := 0, g.partitions/len(g.members)
		stable := !slices.ContainsFunc(g.members, func(m *groupMember) bool {
			held += len(m.has)
			return m.epoch != g.members[0].epoch || len(m.has) < share || len(m.has) > share+1
		})
		g.mu.Unlock()
		if stable && held == g.partitions {
			return nil
		}
	}
	return errors.Join(context.Cause(g.ctx), g.running.Wait())
}

// drain returns what was measured since the last call.
func (g *consumerGroup) drain() (unowned, answers latencies) {
	g.mu.Lock()
	defer g.mu.Unlock()
	unowned, answers, g.unowned, g.answers = g.unowned, g.answers, nil, nil
	return unowned, answers
}
