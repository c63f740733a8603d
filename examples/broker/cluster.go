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
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
)

// cluster is three brokers, each a child process of this one.
type cluster struct {
	dir      string
	layout   layout
	client   *api.Client
	timeline io.Writer
	began    time.Time
	wipes    int // so far; each needs a topic of another name

	mu        sync.Mutex
	processes map[int32]*process // the last one of each broker
}

// process is one run of a broker.
type process struct {
	cmd   *exec.Cmd
	stdin io.Closer // its end is the child's, whatever becomes of this process
	ending
	err error // once it is over
}

// serveVerb is the first argument of a child.
const serveVerb = "serve-broker"

// newCluster lays out a new cluster in dir; no broker runs yet.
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

// say writes a line of the timeline.
func (c *cluster) say(format string, args ...any) {
	fmt.Fprintf(c.timeline, "%6.2fs  %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

func (c *cluster) outputFile(broker int32) string {
	return filepath.Join(brokerDir(c.dir, broker), "output")
}

// start runs a broker, which must not run.
func (c *cluster) start(broker int32) {
	program := must.Get(os.Executable())
	must.Do(os.MkdirAll(brokerDir(c.dir, broker), 0o700))
	output := must.Get(os.OpenFile(c.outputFile(broker), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer func() { _ = output.Close() }() // the child has its own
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

// all are the last processes of all brokers.
func (c *cluster) all() map[int32]*process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.processes)
}

// killed says whether a process that is over ended by a kill -9.
func (p *process) killed() bool {
	status, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}

// kill is kill -9.
func (c *cluster) kill(broker int32) {
	p := c.process(broker)
	must.Do(p.cmd.Process.Kill())
	<-p.ending
}

// stop ends a broker in order.
func (c *cluster) stop(broker int32) {
	p := c.process(broker)
	must.Do(p.cmd.Process.Signal(syscall.SIGTERM))
	<-p.ending
	must.Do(p.err)
}

// close ends all brokers, without much ado.
func (c *cluster) close() {
	c.client.Close()
	for _, p := range c.all() {
		_ = p.cmd.Process.Kill() // it may be over by now
		<-p.ending
	}
}

// live are the brokers that run.
func (c *cluster) live() (ids []int32) {
	for _, a := range c.layout.Brokers {
		if !c.process(a.ID).over() {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// checkAlive fails if a broker has ended by itself.
func (c *cluster) checkAlive() {
	for id, p := range c.all() {
		if p.over() && !p.killed() {
			must.Hold(p.err == nil, "broker %d ended: %w; see %s", id, p.err, c.outputFile(id))
		}
	}
}

// until repeats a step until it does not fail, unless a broker has ended by itself.
func (c *cluster) until(ctx context.Context, what string, step func()) {
	for err := must.Try(step); err != nil; err = must.Try(step) {
		c.checkAlive()
		if sleep.For(ctx, retryPause) != nil {
			cause := context.Cause(ctx)
			if errors.Is(err, cause) {
				err = nil // it says nothing more
			}
			must.Fail("waiting until %s: %w", what, errors.Join(cause, err))
		}
	}
}

// addr is where a broker is asked.
func (c *cluster) addr(broker int32) string { return must.Get(c.layout.address(broker)).HTTP }

// status asks a broker about a partition.
func (c *cluster) status(ctx context.Context, broker int32, ref ops.LogRef) statusAnswer {
	return must.Get(call[statusAnswer](ctx, c.addr(broker), verbStatus, statusRequest{ref}))
}

// describe asks the control plane about a partition.
func (c *cluster) describe(ctx context.Context, ref ops.LogRef) ops.DescribedPartition {
	answer := must.Get(c.client.DescribePartitions(ctx, &ops.DescribePartitionsRequest{Requests: []ops.LogRef{ref}}))
	return answer.Responses[0]
}

// hold has a broker stop at a point until releaseAll.
func (c *cluster) hold(point string, broker int32) {
	must.Do(os.WriteFile(points{dir: pointsDir(c.dir)}.holdFile(point, broker), nil, 0o600))
}

func (c *cluster) holdAll(point string) {
	for _, a := range c.layout.Brokers {
		c.hold(point, a.ID)
	}
}

// releaseAll lets all brokers that are held at a point go on.
func (c *cluster) releaseAll(point string) {
	for _, a := range c.layout.Brokers {
		must.Do(os.RemoveAll(points{dir: pointsDir(c.dir)}.holdFile(point, a.ID)))
	}
}
