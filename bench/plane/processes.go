package plane

import (
	"context"
	"os"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	children "github.com/cpnode/cpnode/server/localcluster"
)

// processes are three nodes that run Options.Binary or an earlier release, and an HTTP client for them.
type processes struct {
	*trial
	*children.Cluster
	client *api.Client
}

func (r *runner) withProcesses(fn func(*processes)) {
	r.withProcessesOf(r.options.Binary, fn)
}

func (r *runner) withProcessesOf(binary string, fn func(*processes)) {
	dir := r.tempDir("processes-")
	defer os.RemoveAll(dir)
	c := try(r.trial, func() (*children.Cluster, error) { return children.New(binary, dir, "n1", "n2", "n3") })
	if r.failed() {
		return
	}
	defer c.Close()
	c.Flags = append(c.Flags, "--state.sync", r.options.stateSync())
	r.check(c.Start(r.ctx))
	r.withClient(c.URLs(), func(client *api.Client) { fn(&processes{r.trial, c, client}) })
}

func (p *processes) pids() (pids []int) {
	for _, n := range p.Nodes {
		pids = append(pids, n.PID())
	}
	return pids
}

func (p *processes) createTopic(partitions int) topic {
	return p.createTopicBy(partitions, func(r *ops.CreateTopicsRequest) (*ops.CreateTopicsResponse, error) {
		return p.client.CreateTopics(p.ctx, r)
	})
}

// read asks for one log, linearizably.
func (p *processes) read(t topic) call {
	return func(ctx context.Context, _ int) error {
		_, err := p.client.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: []ops.LogRef{{TopicID: t.id}}})
		return err
	}
}

func (p *processes) turn(clients int, fn call) turn {
	return turn{p.pids(), func(d time.Duration) sample { return p.runFor(clients, d, fn) }}
}

// commits is a load of the given number of clients that commit files of 10 batches.
func (p *processes) commits(t topic, clients int) turn {
	return p.turn(clients, newFiles(t, clients, 10, false).commit(p.client.CommitFile))
}

// turn is a load on some processes.
type turn struct {
	pids []int
	run  func(time.Duration) sample
}

// aftermath is how long after a load the processes' disk writes still count towards it.
const aftermath = 1100 * time.Millisecond

// take returns a sample with the resource usage of the processes, without their clients.
func (t *trial) take(load turn, d time.Duration) sample {
	used := func() (procstat.Usage, error) { return procstat.Of(load.pids...) }
	before := try(t, used)
	s := load.run(d)
	sleep.For(t.ctx, aftermath)
	after := try(t, used)
	s.used = usage{cpu: after.CPU - before.CPU, written: after.Written - before.Written}
	return s
}

// inTurns measures the loads in order and then in reverse, to cancel out drift.
func (r *runner) inTurns(turns ...turn) []sample {
	samples := make([]sample, len(turns))
	for step := 0; step < 2*len(turns) && !r.failed(); step++ {
		i := min(step, 2*len(turns)-1-step)
		samples[i] = join(samples[i], r.take(turns[i], r.options.Duration/2))
	}
	return samples
}
