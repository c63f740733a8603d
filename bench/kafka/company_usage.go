package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// nodeUsage follows the memory and the CPU time of nodes through their restarts. Its methods may be called concurrently.
type nodeUsage struct {
	mu        sync.Mutex
	processes []*nodeProcess
}

type nodeProcess struct {
	node         string
	pid          int
	cpu          time.Duration
	peakResident int64
}

// watch samples these nodes, and those that are added later, until stop is called.
func (u *nodeUsage) watch(ctx context.Context, nodes []*localcluster.Node) (stop func()) {
	const interval = 100 * time.Millisecond
	for _, n := range nodes {
		u.add(n)
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for sleep.For(ctx, interval) == nil {
			u.sample()
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

// add follows the current process of a node.
func (u *nodeUsage) add(n *localcluster.Node) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.processes = append(u.processes, &nodeProcess{node: n.ID, pid: n.PID()})
}

func (u *nodeUsage) sample() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.processes {
		used, _ := procstat.Of(p.pid) // A process that has ended keeps its last figures.
		p.cpu = max(p.cpu, used.CPU)
		p.peakResident = max(p.peakResident, used.Resident)
	}
}

// pids includes the processes that have ended.
func (u *nodeUsage) pids() (pids []int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.processes {
		pids = append(pids, p.pid)
	}
	return pids
}

// cpu returns the time of all processes so far.
func (u *nodeUsage) cpu() (sum time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.processes {
		sum += p.cpu
	}
	return sum
}

// peakResident returns bytes, which include the mapped pages of the state file and of the binary.
func (u *nodeUsage) peakResident(node string) (peak int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.processes {
		if p.node == node {
			peak = max(peak, p.peakResident)
		}
	}
	return peak
}
