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
	// A sample repeats its probe until the calls have used sampleCPU, or have taken sampleTime.
	sampleCPU  = 40 * time.Millisecond
	sampleTime = 200 * time.Millisecond
	// A first call that costs less than warmUpCPU is not counted, because it may open connections and fill caches.
	warmUpCPU = 250 * time.Millisecond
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

// Sample returns the CPU time of one call of a probe, in the node and in the command together, without the node's steady idle use. A
// periodic job of the node may inflate a sample, so use the median of several.
func (c *Cluster) Sample(ctx context.Context, p *Probe, idle Idle) (time.Duration, error) {
	first, err := c.repeat(ctx, p, idle, 0)
	if err != nil || first >= warmUpCPU {
		return first, err
	}
	return c.repeat(ctx, p, idle, sampleCPU)
}

// repeat calls a probe at least once, until the calls have used the budget, and returns the mean CPU time of a call.
func (c *Cluster) repeat(ctx context.Context, p *Probe, idle Idle, budget time.Duration) (time.Duration, error) {
	if err := c.settle(ctx, idle); err != nil {
		return 0, err
	}
	before, err := c.nodeCPU()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	var inCommands, inNode, calls time.Duration
	for calls == 0 || (inCommands+inNode < budget && time.Since(began) < sampleTime) {
		inCommand, callErr := p.call(ctx, c, p.user)
		now, err := c.nodeCPU()
		if err := errors.Join(callErr, err); err != nil {
			return 0, err
		}
		inCommands += inCommand
		inNode = now - before
		calls++
	}
	whileIdle := time.Duration(idle.Steady * float64(time.Since(began)))
	// A job that was running while Steady was measured may have ended since. The bound keeps such a sample from becoming zero.
	return (inCommands + inNode - min(whileIdle, inNode/2)) / calls, nil
}

// DescribeAllConfigs sends one DescribeConfigs for all topics, and returns the size of the response in bytes.
func (c *Cluster) DescribeAllConfigs(ctx context.Context) (int, error) {
	response, err := c.send(ctx, adminUser, describeConfigs(c.size.topics()))
	if err := checked(response, err); err != nil {
		return 0, err
	}
	return len(response.AppendTo(nil)), nil
}
