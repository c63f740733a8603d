package bench

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/internal/sleep"
	children "github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/ops"
)

// processes are three nodes that run this program, and a client of theirs over HTTP.
type processes struct {
	*children.Cluster
	client *api.Client
}

func (r *runner) withProcesses(ctx context.Context, fn func(*processes) error) error {
	self, selfErr := os.Executable()
	dir, dirErr := os.MkdirTemp(r.dir, "processes-")
	if err := errors.Join(selfErr, dirErr); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := children.New(self, dir, "n1", "n2", "n3")
	if err != nil {
		return err
	}
	defer c.Close()
	c.Flags = append(c.Flags, "--state.sync", r.options.stateSync())
	if err := c.Start(ctx); err != nil {
		return err
	}
	client, err := api.NewClient(api.DefaultClientConfig(c.URLs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	return fn(&processes{c, client})
}

func (p *processes) pids() (pids []int) {
	for _, n := range p.Nodes {
		pids = append(pids, n.PID())
	}
	return pids
}

func (p *processes) createTopic(ctx context.Context, partitions int) (topic, error) {
	return createTopic(partitions, func(r *ops.CreateTopicsRequest) (*ops.CreateTopicsResponse, error) {
		return p.client.CreateTopics(ctx, r)
	})
}

func (p *processes) commitFile(ctx context.Context, r *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	return p.client.CommitFile(ctx, r)
}

// read asks for one log, linearizably.
func (p *processes) read(t topic) call {
	return func(ctx context.Context, _ int) error {
		_, err := p.client.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: []ops.LogRef{{TopicID: t.id}}})
		return err
	}
}

func (p *processes) turn(clients int, fn call) turn {
	return turn{p.pids(), func(ctx context.Context, d time.Duration) (sample, error) { return runFor(ctx, clients, d, fn) }}
}

// commits is the turn of so many clients with files of 10 batches.
func (p *processes) commits(t topic, clients int) turn {
	return p.turn(clients, newFiles(t, clients, 10, false).commit(p.commitFile))
}

// turn is a load on some processes.
type turn struct {
	pids []int
	run  func(context.Context, time.Duration) (sample, error)
}

// aftermath is how long processes may go on to write what they were given, which counts as theirs.
const aftermath = 1100 * time.Millisecond

// take gives a sample whose usage is that of the processes, without their clients.
func (t turn) take(ctx context.Context, d time.Duration) (sample, error) {
	before, beforeErr := procstat.Of(t.pids...)
	s, err := t.run(ctx, d)
	sleep.For(ctx, aftermath)
	after, afterErr := procstat.Of(t.pids...)
	s.used = usage{cpu: after.CPU - before.CPU, written: after.Written - before.Written}
	return s, errors.Join(err, beforeErr, afterErr)
}

// inTurns measures loads one after the other and then backwards, so that a drift of the machine favours none.
func (r *runner) inTurns(ctx context.Context, turns ...turn) ([]sample, error) {
	samples := make([]sample, len(turns))
	for step := range 2 * len(turns) {
		i := min(step, 2*len(turns)-1-step)
		s, err := turns[i].take(ctx, r.options.Duration/2)
		if err != nil {
			return nil, err
		}
		samples[i] = join(samples[i], s)
	}
	return samples, nil
}
