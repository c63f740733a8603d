package group

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// plane keeps groups as the control plane does, in memory. The test may delay or fail each call.
type plane struct {
	Plane // nil: classic groups do not call the other methods
	t     testing.TB

	mu     sync.Mutex
	epochs int64
	rows   map[string]*row
	// before is called without the lock; an error is the call's, and done says whether the call is
	// carried out all the same.
	before   func(request any) (err error, done bool)
	puts     []*ops.PutGroupRequest
	sent     []*ops.CommitOffsetsRequest
	restores atomic.Int32
}

type row struct {
	ops.GroupInfo
	generationEpoch int64
	state           ops.Bytes
	offsets         map[ops.LogRef]committed
}

type committed struct {
	ops.CommittedOffset
	epoch, sequence int64
}

func newPlane(t testing.TB) *plane {
	return &plane{t: t, rows: map[string]*row{}}
}

func (p *plane) LeaderEpoch() int32 { return p.restores.Load() }

// brokerSession is short, so that the sessions of the tests' members outlast it.
const brokerSession = 3 * time.Second

func (p *plane) Settings() ops.Settings {
	settings := ops.DefaultSettings()
	settings.BrokerSessionMs = brokerSession.Milliseconds()
	return settings
}

// claim makes a broker the coordinator of groups.
func (p *plane) claim(broker int32, epoch int64, groups ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range groups {
		r := p.rows[id]
		if r == nil {
			r = &row{offsets: map[ops.LogRef]committed{}}
			r.GroupID = id
			p.rows[id] = r
		}
		p.epochs++
		r.BrokerID, r.BrokerEpoch, r.GroupEpoch = broker, epoch, p.epochs
	}
}

func (p *plane) fail(before func(request any) (err error, done bool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.before = before
}

// failTimes has the next calls fail.
func (p *plane) failTimes(n int, err error, done bool) {
	p.fail(func(any) (error, bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if n--; n < 0 {
			return nil, true
		}
		return err, done
	})
}

// call carries out one call under the lock.
func call[A any](ctx context.Context, p *plane, request any, do func() *A) (*A, error) {
	p.mu.Lock()
	before := p.before
	p.mu.Unlock()
	var err error
	done := true
	if before != nil {
		err, done = before(request)
	}
	if ctx.Err() != nil {
		return nil, ops.Errorf(ops.OutcomeUnknown, "the caller stopped waiting")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !done {
		return nil, err
	}
	answer := do()
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// living reports whether a broker is alive. Brokers with ids from 10 on are not.
func living(broker int32, _ int64) bool { return broker < 10 }

func (p *plane) ClaimGroups(ctx context.Context, r *ops.ClaimGroupsRequest, _ ...api.Option) (*ops.ClaimGroupsResponse, error) {
	return call(ctx, p, r, func() *ops.ClaimGroupsResponse {
		answer := &ops.ClaimGroupsResponse{}
		for _, g := range r.Groups {
			row := p.rows[g.GroupID]
			if !living(row.BrokerID, row.BrokerEpoch) || g.Replaces == row.GroupEpoch {
				p.epochs++
				row.BrokerID, row.BrokerEpoch, row.GroupEpoch = g.BrokerID, g.BrokerEpoch, p.epochs
			}
			answer.Groups = append(answer.Groups, ops.ClaimedGroup{GroupID: g.GroupID, Error: ops.None, BrokerID: row.BrokerID})
		}
		return answer
	})
}

func (p *plane) DescribeGroups(ctx context.Context, r *ops.DescribeGroupsRequest, _ ...api.Option) (*ops.DescribeGroupsResponse, error) {
	return call(ctx, p, r, func() *ops.DescribeGroupsResponse {
		answer := &ops.DescribeGroupsResponse{}
		for _, id := range r.GroupIDs {
			d := ops.DescribedGroup{Error: ops.GroupIDNotFound}
			if row := p.rows[id]; row != nil {
				d = ops.DescribedGroup{Error: ops.None, GroupInfo: row.GroupInfo, State: row.state}
			}
			answer.Groups = append(answer.Groups, d)
		}
		return answer
	})
}

func (p *plane) ListGroups(ctx context.Context, r *ops.ListGroupsRequest, _ ...api.Option) (*ops.ListGroupsResponse, error) {
	return call(ctx, p, r, func() *ops.ListGroupsResponse {
		answer := &ops.ListGroupsResponse{}
		for _, id := range sortedKeys(p.rows) {
			row := p.rows[id]
			switch {
			case id <= r.After && r.After != "" || r.BrokerID >= 0 && row.BrokerID != r.BrokerID:
			case int64(len(answer.Groups)) == r.Limit:
				answer.More = true
			default:
				answer.Groups = append(answer.Groups, row.GroupInfo)
			}
		}
		return answer
	})
}

func (p *plane) PutGroup(ctx context.Context, r *ops.PutGroupRequest, _ ...api.Option) (*ops.PutGroupResponse, error) {
	return call(ctx, p, r, func() *ops.PutGroupResponse {
		row := p.rows[r.GroupID]
		if row == nil || row.GroupEpoch != r.GroupEpoch {
			return &ops.PutGroupResponse{Error: ops.NotCoordinator}
		}
		if r.Generation < row.Generation && row.generationEpoch == row.GroupEpoch {
			return &ops.PutGroupResponse{Error: ops.InvalidRequest}
		}
		p.puts = append(p.puts, r)
		row.generationEpoch = row.GroupEpoch
		row.Generation = r.Generation
		row.ProtocolType = r.ProtocolType
		row.Members = r.Members
		row.state = r.State
		return &ops.PutGroupResponse{Error: ops.None}
	})
}

func (p *plane) DeleteGroups(ctx context.Context, r *ops.DeleteGroupsRequest, _ ...api.Option) (*ops.DeleteGroupsResponse, error) {
	return call(ctx, p, r, func() *ops.DeleteGroupsResponse {
		answer := &ops.DeleteGroupsResponse{}
		for _, g := range r.Groups {
			code := ops.None
			switch row := p.rows[g.GroupID]; {
			case row == nil:
				code = ops.GroupIDNotFound
			case row.GroupEpoch != g.GroupEpoch:
				code = ops.NotCoordinator
			case row.Members > 0:
				code = ops.NonEmptyGroup
			default:
				delete(p.rows, g.GroupID)
			}
			answer.Errors = append(answer.Errors, code)
		}
		return answer
	})
}

func (p *plane) CommitOffsets(ctx context.Context, r *ops.CommitOffsetsRequest, _ ...api.Option) (*ops.CommitOffsetsResponse, error) {
	return call(ctx, p, r, func() *ops.CommitOffsetsResponse {
		p.sent = append(p.sent, r)
		answer := &ops.CommitOffsetsResponse{}
		for _, c := range r.Commits {
			answer.Commits = append(answer.Commits, p.commit(&c))
		}
		return answer
	})
}

func (p *plane) commit(c *ops.OffsetCommit) ops.CommittedOffsets {
	answer, row := ops.CommittedOffsets{GroupID: c.GroupID, Error: ops.None}, p.rows[c.GroupID]
	if row == nil || row.GroupEpoch != c.GroupEpoch {
		answer.Error = ops.NotCoordinator
		return answer
	}
	for _, o := range c.Offsets {
		log, code := ops.LogRef{TopicID: o.TopicID, Partition: o.Partition}, ops.None
		switch last := row.offsets[log]; {
		case o.TopicID == missingTopic:
			code = ops.UnknownTopicID
		case last.epoch == c.GroupEpoch && last.sequence > c.Sequence:
		default:
			row.offsets[log] = committed{o, c.GroupEpoch, c.Sequence}
		}
		answer.Errors = append(answer.Errors, code)
	}
	return answer
}

func (p *plane) GetOffsets(ctx context.Context, r *ops.GetOffsetsRequest, _ ...api.Option) (*ops.GetOffsetsResponse, error) {
	return call(ctx, p, r, func() *ops.GetOffsetsResponse {
		answer := &ops.GetOffsetsResponse{}
		for _, g := range r.Groups {
			offsets := ops.GroupOffsets{GroupID: g.GroupID}
			if row := p.rows[g.GroupID]; row != nil {
				for log, o := range row.offsets {
					offsets.Offsets = append(offsets.Offsets,
						ops.GroupOffset{TopicID: log.TopicID, Partition: log.Partition, Offset: o.Offset})
				}
			}
			answer.Groups = append(answer.Groups, offsets)
		}
		return answer
	})
}

func (p *plane) DeleteOffsets(ctx context.Context, r *ops.DeleteOffsetsRequest, _ ...api.Option) (*ops.DeleteOffsetsResponse, error) {
	return call(ctx, p, r, func() *ops.DeleteOffsetsResponse {
		row := p.rows[r.GroupID]
		if row == nil || row.GroupEpoch != r.GroupEpoch {
			return &ops.DeleteOffsetsResponse{Error: ops.NotCoordinator}
		}
		for _, log := range r.Partitions {
			delete(row.offsets, log)
		}
		return &ops.DeleteOffsetsResponse{Error: ops.None}
	})
}

// offset is what a group has committed of a partition of the topic that tests use; -1: nothing.
func (p *plane) offset(group string, partition int32) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o, ok := p.rows[group].offsets[ops.LogRef{TopicID: topic, Partition: partition}]; ok {
		return o.Offset
	}
	return -1
}

func (p *plane) members() int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rows["g"].Members
}
