//go:build faults

package server

import (
	"context"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// delay is the current delay of an action; 0 if the file is missing.
func delay(what string) time.Duration {
	text, err := lookupLine(faultDelayFile, what)
	if err != nil {
		return 0
	}
	ms, _ := strconv.ParseInt(text, 10, 64)
	return time.Duration(ms) * time.Millisecond
}

// delayInterval is how often a delayed action checks whether the delay was lifted.
const delayInterval = 10 * time.Millisecond

// applyLate is raftnode.Surroundings.Apply: it holds entries back until they are as old as the delay.
func applyLate(taken time.Time) {
	for time.Since(taken) < delay("apply") {
		time.Sleep(delayInterval)
	}
}

// slowStore delays puts and gets.
type slowStore struct{ objectstore.Store }

func withDelays(objects *objectstore.Lazy) *objectstore.Lazy {
	if objects == nil {
		return nil
	}
	return objectstore.NewLazy(func(ctx context.Context) (objectstore.Store, error) {
		return slowStore{objects}, objects.Ready(ctx)
	})
}

// Put implements objectstore.Store.
func (s slowStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := waitDelay(ctx, "put"); err != nil {
		return err
	}
	if err := s.Store.Put(ctx, key, body, size); err != nil {
		return err
	}
	return waitDelay(ctx, "stored")
}

// Get implements objectstore.Store.
func (s slowStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := waitDelay(ctx, "get"); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, key)
}

// waitDelay returns when the delay is over, or has been lifted.
func waitDelay(ctx context.Context, what string) error {
	for began := time.Now(); time.Since(began) < delay(what); {
		if err := sleep.For(ctx, delayInterval); err != nil {
			return err
		}
	}
	return nil
}

// latePlane delays the first attempt of an inline commit, or of a write of a group or of share partitions, as a network may, and
// lets its retries pass.
type latePlane struct {
	*api.Embedded
	held       string                         // the latest key; a broker has one commit in flight
	heldWrites sync.Map                       // the latest sequence of each group
	heldShares *ops.PutSharePartitionsRequest // a broker has one in flight
}

func brokerPlane(plane *api.Embedded) broker.ControlPlane { return &latePlane{Embedded: plane} }

// CommitFile implements broker.ControlPlane.
func (p *latePlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	if r.Bytes == nil && delay("object-commit") > 0 { // a request that is on its way arrives even if its sender gives up
		ctx = context.WithoutCancel(ctx)
		_ = waitDelay(ctx, "object-commit")
	}
	by := delay("commit")
	if by == 0 || r.Bytes == nil || r.ObjectKey == p.held {
		return p.Embedded.CommitFile(ctx, r, opts...)
	}
	p.held = r.ObjectKey
	time.AfterFunc(by, func() { _, _ = p.Embedded.CommitFile(ctx, r) }) // the response is lost
	return nil, ops.Errorf(ops.OutcomeUnknown, "held up")
}

// PutGroup implements broker.ControlPlane.
func (p *latePlane) PutGroup(ctx context.Context, r *ops.PutGroupRequest, opts ...api.Option) (*ops.PutGroupResponse, error) {
	if err := waitDelay(ctx, "group-write"); err != nil {
		return nil, err
	}
	by := delay("group-late")
	if held, _ := p.heldWrites.Swap(r.GroupID, r.Sequence); by == 0 || held == r.Sequence {
		return p.Embedded.PutGroup(ctx, r, opts...)
	}
	time.AfterFunc(by, func() { _, _ = p.Embedded.PutGroup(ctx, r) }) // the response is lost
	return nil, ops.Errorf(ops.OutcomeUnknown, "held up")
}

// PutSharePartitions implements the broker's control plane for share groups.
func (p *latePlane) PutSharePartitions(
	ctx context.Context, r *ops.PutSharePartitionsRequest, opts ...api.Option,
) (*ops.PutSharePartitionsResponse, error) {
	if err := waitDelay(ctx, "share-write"); err != nil {
		return nil, err
	}
	by := delay("share-late")
	if by == 0 || r == p.heldShares {
		return p.Embedded.PutSharePartitions(ctx, r, opts...)
	}
	p.heldShares = r
	time.AfterFunc(by, func() { _, _ = p.Embedded.PutSharePartitions(context.WithoutCancel(ctx), r) }) // the response is lost
	return nil, ops.Errorf(ops.OutcomeUnknown, "held up")
}
