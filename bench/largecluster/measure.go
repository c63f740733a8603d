package largecluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// A sample repeats its probe until the calls have used a budget of CPU time, or have taken twice the budget plus maxWait.
	maxWait = 120 * time.Millisecond
	// shortBudget is for probes that allocate too little in the node to cause garbage collections.
	shortBudget = 40 * time.Millisecond
	// A probe is heavy if a call uses heavyCPU in the node. Its budget must cover several collections, whose cost grows with the heap.
	heavyCPU            = 5 * time.Millisecond
	heavyBudgetPerTopic = 50 * time.Microsecond
	minHeavyBudget      = 250 * time.Millisecond
	// The node is quiet if it uses less than a fifth of a core above its steady idle use, for quietWindow.
	quietWindow = 5 * time.Millisecond
	// maxSettleTime bounds the wait for a quiet node.
	maxSettleTime = 500 * time.Millisecond
)

// Idle is the CPU that a node uses without requests, in cores.
type Idle struct {
	// Mean includes periodic jobs, which Steady omits: it is the lower quartile of short windows.
	Mean, Steady float64
}

func (c *Cluster) nodeCPU() (time.Duration, error) {
	used, err := procstat.Of(c.PID)
	return used.CPU, err
}

// MeasureIdle watches the node for the given time.
func (c *Cluster) MeasureIdle(ctx context.Context, length time.Duration) (Idle, error) {
	const window = 200 * time.Millisecond
	if err := sleep.For(ctx, length/5); err != nil { // a node that has just started is loading its schemas and tables
		return Idle{}, err
	}
	var rates []float64
	var sum float64
	for range length / window {
		rate, err := c.cpuRate(ctx, window)
		if err != nil {
			return Idle{}, err
		}
		rates = append(rates, rate)
		sum += rate
	}
	slices.Sort(rates)
	return Idle{Mean: sum / float64(len(rates)), Steady: rates[len(rates)/4]}, nil
}

// cpuRate returns the cores that the node uses in the next window of time.
func (c *Cluster) cpuRate(ctx context.Context, window time.Duration) (float64, error) {
	began := time.Now()
	before, beforeErr := c.nodeCPU()
	sleepErr := sleep.For(ctx, window)
	after, afterErr := c.nodeCPU()
	return float64(after-before) / float64(time.Since(began)), errors.Join(beforeErr, sleepErr, afterErr)
}

// settle waits for the end of background work, such as a garbage collection or a scan that a request has started.
func (c *Cluster) settle(ctx context.Context, idle Idle) error {
	for deadline := time.Now().Add(maxSettleTime); time.Now().Before(deadline); {
		if rate, err := c.cpuRate(ctx, quietWindow); err != nil || rate < idle.Steady+0.2 {
			return err
		}
	}
	return nil
}

// Sample is the cost of one call of a probe.
type Sample struct {
	// CPU is the time in the node and in the command together, without the node's steady idle use.
	CPU    time.Duration
	inNode time.Duration
	// IsHeavy is true if the sample is a mean over enough calls to include the node's garbage collections.
	IsHeavy bool
}

// Sample measures a probe. isHeavy treats the probe as heavy even if it is cheap on this cluster, so that two clusters can be compared.
// The first call counts only if it exceeds the budget, because it may open connections and fill caches.
func (c *Cluster) Sample(ctx context.Context, p *Probe, idle Idle, isHeavy bool) (Sample, error) {
	s, err := c.repeat(ctx, p, idle, 0)
	isHeavy = isHeavy || s.inNode >= max(heavyCPU, s.CPU/4) // most of a short command's time is the start of its process
	budget := shortBudget
	if isHeavy {
		budget = max(minHeavyBudget, time.Duration(c.size.topics())*heavyBudgetPerTopic)
	}
	if err == nil && s.CPU < max(budget, minHeavyBudget) {
		s, err = c.repeat(ctx, p, idle, budget)
	}
	s.IsHeavy = isHeavy
	return s, err
}

// repeat calls a probe at least once, until the calls have used the budget, and returns the mean of the calls.
func (c *Cluster) repeat(ctx context.Context, p *Probe, idle Idle, budget time.Duration) (Sample, error) {
	if err := c.settle(ctx, idle); err != nil {
		return Sample{}, err
	}
	before, err := c.nodeCPU()
	if err != nil {
		return Sample{}, err
	}
	began := time.Now()
	var inCommands, inNode, calls time.Duration
	for calls == 0 || (inCommands+inNode < budget && time.Since(began) < 2*budget+maxWait) {
		inCommand, callErr := p.call(ctx, c, p.user)
		now, err := c.nodeCPU()
		if err := errors.Join(callErr, err); err != nil {
			return Sample{}, err
		}
		inCommands += inCommand
		inNode = now - before
		calls++
	}
	whileIdle := time.Duration(idle.Steady * float64(time.Since(began)))
	// A job that was running while Steady was measured may have ended since. The bound keeps such a sample from becoming zero.
	inNode -= min(whileIdle, inNode/2)
	return Sample{CPU: (inCommands + inNode) / calls, inNode: inNode / calls}, nil
}

// DescribeAllConfigs sends one DescribeConfigs for all topics, and returns the size of the response in bytes.
func (c *Cluster) DescribeAllConfigs(ctx context.Context) (int, error) {
	response, err := c.send(ctx, adminUser, describeConfigs(c.size.topics()))
	if err := checked(response, err); err != nil {
		return 0, err
	}
	return len(response.AppendTo(nil)), nil
}
