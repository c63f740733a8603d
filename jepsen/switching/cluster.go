package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// cluster is three brokers, each a child process of this one.
type cluster struct {
	dir      string
	layout   layout
	client   *api.Client
	timeline io.Writer
	began    time.Time
	wipes    int // created so far; each needs a new topic name

	mu        sync.Mutex
	processes map[int32]*process // the latest one of each broker
}

// process is one run of a broker.
type process struct {
	cmd   *exec.Cmd
	stdin io.Closer // closing it ends the child, even if this process is killed
	ending
	err error // once it has exited
}

// serveVerb is the first argument of a child.
const serveVerb = "serve-broker"

// newCluster creates a new cluster's directory, without starting a broker.
func newCluster(dir string, l layout, timeline io.Writer) *cluster {
	for _, d := range []string{objectsDir(dir), remoteDir(dir), pointsDir(dir)} {
		must.Do(os.MkdirAll(d, 0o700))
	}
	l.write(dir)
	c := &cluster{dir: dir, layout: l, processes: map[int32]*process{}, timeline: timeline, began: time.Now()}
	var endpoints []string
	for _, a := range l.Brokers {
		endpoints = append(endpoints, "http://"+a.HTTP)
	}
	c.client = must.Get(api.NewClient(api.DefaultClientConfig(endpoints...)))
	return c
}

// say prints a line of the timeline.
func (c *cluster) say(format string, args ...any) {
	fmt.Fprintf(c.timeline, "%6.2fs  %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

func (c *cluster) outputFile(broker int32) string {
	return filepath.Join(brokerDir(c.dir, broker), "output")
}

// start starts a stopped broker.
func (c *cluster) start(broker int32) {
	program := must.Get(os.Executable())
	must.Do(os.MkdirAll(brokerDir(c.dir, broker), 0o700))
	output := must.Get(os.OpenFile(c.outputFile(broker), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer func() { _ = output.Close() }() // the child has its own copy
	p := &process{cmd: exec.Command(program, serveVerb, c.dir, strconv.Itoa(int(broker))), ending: make(ending)}
	p.cmd.Stdout, p.cmd.Stderr = output, output
	p.stdin = must.Get(p.cmd.StdinPipe())
	must.Do(p.cmd.Start())
	c.mu.Lock()
	c.processes[broker] = p
	c.mu.Unlock()
	go func() {
		p.err = p.cmd.Wait()
		close(p.ending)
	}()
}

func (c *cluster) process(broker int32) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.processes[broker]
}

// all returns the latest process of each broker.
func (c *cluster) all() map[int32]*process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.processes)
}

// killed reports whether an exited process was ended by SIGKILL.
func (p *process) killed() bool {
	status, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}

// kill sends SIGKILL.
func (c *cluster) kill(broker int32) {
	p := c.process(broker)
	must.Do(p.cmd.Process.Kill())
	<-p.ending
}

// stop shuts a broker down cleanly.
func (c *cluster) stop(broker int32) {
	p := c.process(broker)
	must.Do(p.cmd.Process.Signal(syscall.SIGTERM))
	<-p.ending
	must.Do(p.err)
}

// close kills all brokers.
func (c *cluster) close() {
	c.client.Close()
	for _, p := range c.all() {
		_ = p.cmd.Process.Kill() // it may have exited already
		<-p.ending
	}
}

// live returns the running brokers.
func (c *cluster) live() (ids []int32) {
	for _, a := range c.layout.Brokers {
		if !c.process(a.ID).over() {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// checkAlive fails if a broker has exited by itself.
func (c *cluster) checkAlive() {
	for id, p := range c.all() {
		if p.over() && !p.killed() {
			must.Hold(p.err == nil, "broker %d ended: %w; see %s", id, p.err, c.outputFile(id))
		}
	}
}

// until repeats a step until it succeeds, unless a broker has exited by itself.
func (c *cluster) until(ctx context.Context, what string, step func()) {
	for err := must.Try(step); err != nil; err = must.Try(step) {
		c.checkAlive()
		if sleep.For(ctx, retryPause) != nil {
			cause := context.Cause(ctx)
			if errors.Is(err, cause) {
				err = nil // it adds no information
			}
			must.Fail("waiting until %s: %w", what, errors.Join(cause, err))
		}
	}
}

// addr is a broker's address.
func (c *cluster) addr(broker int32) string { return must.Get(c.layout.address(broker)).HTTP }

// status queries a broker about a partition.
func (c *cluster) status(ctx context.Context, broker int32, ref ops.LogRef) statusAnswer {
	return must.Get(call[statusAnswer](ctx, c.addr(broker), verbStatus, statusRequest{ref}))
}

// describe queries the control plane about a partition.
func (c *cluster) describe(ctx context.Context, ref ops.LogRef) ops.DescribedPartition {
	answer := must.Get(c.client.DescribePartitions(ctx, &ops.DescribePartitionsRequest{Requests: []ops.LogRef{ref}}))
	return answer.Responses[0]
}

// hold makes a broker wait at a point until releaseAll.
func (c *cluster) hold(point string, broker int32) {
	must.Do(os.WriteFile(points{dir: pointsDir(c.dir)}.holdFile(point, broker), nil, 0o600))
}

func (c *cluster) holdAll(point string) {
	for _, a := range c.layout.Brokers {
		c.hold(point, a.ID)
	}
}

// releaseAll resumes all brokers that are held at a point.
func (c *cluster) releaseAll(point string) {
	for _, a := range c.layout.Brokers {
		must.Do(os.RemoveAll(points{dir: pointsDir(c.dir)}.holdFile(point, a.ID)))
	}
}
