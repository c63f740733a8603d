package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	// pollInterval is the pause between the steps of a job that producers may be waiting for.
	pollInterval = 100 * time.Millisecond
	// followInterval is how often configs, offsets and groups are read from the source.
	followInterval = 5 * time.Second
	// scheduleInterval lets the changes of many topics share one look at all copies.
	scheduleInterval = 20 * time.Millisecond
)

var retryBackoff = backoff.Policy{First: pollInterval, Max: time.Second}

// job is work that the state calls for. It is repeated until the state no longer does. Since the watch may be behind, each step
// reads the state again.
type job struct {
	kind string
	of   string // a switch's id or a topic's name; empty if one job serves all topics
}

const (
	jobFollow = "follow"
	jobGroups = "groups"
	jobReach  = "reach"
	jobForced = "forced" // apart from jobFollow, whose failures are problems
	jobSwitch = "switch"
	jobAbort  = "abort"
	jobLift   = "lift" // apart from jobAbort, which must not wait for the source
	jobFlag   = "flag"
	jobRevert = "revert"
)

// jobOf returns the job that takes a copy to its next state, or the zero job.
func jobOf(t *ops.TopicInfo) job {
	switch m := &t.Migration; {
	case m.Reverting:
		return job{jobRevert, t.TopicName}
	case m.Control.SwitchID != "":
		return job{jobSwitch, m.Control.SwitchID}
	case m.State == ops.StateSwitchPending:
		return job{kind: jobAbort}
	case m.State == ops.StateClassic && m.Control.Fenced:
		return job{kind: jobLift}
	case m.State == ops.StatePrefixWaitingForUpload:
		return job{kind: jobFlag}
	}
	return job{}
}

func (j job) covers(t *ops.TopicInfo) bool {
	switch j.kind {
	case jobFollow, jobGroups:
		return t.Migration.HasSource()
	case jobReach:
		return t.Migration.FollowsSource()
	case jobForced:
		return isActive(t) && isForced(t)
	}
	return jobOf(t) == j
}

func (c *Controller) wantedJobs() map[job]bool {
	wanted := map[job]bool{}
	if c.enabled() != nil {
		return wanted
	}
	for _, t := range c.copies.All() {
		for _, j := range []job{jobOf(&t), {kind: jobFollow}, {kind: jobGroups}, {kind: jobReach}, {kind: jobForced}} {
			if j.kind != "" && j.covers(&t) {
				wanted[j] = true
			}
		}
	}
	return wanted
}

// schedule keeps a goroutine running for each wanted job.
func (c *Controller) schedule(ctx context.Context) {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	running := map[job]context.CancelFunc{}
	for sleep.For(ctx, scheduleInterval) == nil {
		changed := c.copies.Changed()
		wanted := c.wantedJobs()
		for j, cancel := range running {
			if !wanted[j] {
				cancel()
				delete(running, j)
			}
		}
		for j := range wanted {
			if running[j] == nil {
				jobCtx, cancel := context.WithCancel(ctx)
				running[j] = cancel
				goroutines.Go(func() { c.repeat(jobCtx, j) })
			}
		}
		select {
		case <-changed:
		case <-time.After(time.Second): // the watch does not report who owns the bucket
		case <-ctx.Done():
		}
	}
}

// step does what can be done now for the topics of a job.
type step func(context.Context, []*ops.TopicInfo) error

// waiting is the error of a step that has not failed, but needs something else to happen first.
type waiting string

func (w waiting) Error() string { return string(w) }

func waitingf(format string, args ...any) error { return waiting(fmt.Sprintf(format, args...)) }

func (c *Controller) stepOf(j job) (step, time.Duration) {
	switch j.kind {
	case jobFollow:
		return c.follow, followInterval
	case jobGroups:
		return c.followGroups, followInterval
	case jobReach:
		return c.checkReach, followInterval
	case jobForced:
		return func(ctx context.Context, topics []*ops.TopicInfo) error {
			c.watchForced(ctx, topics)
			return nil
		}, followInterval
	case jobSwitch:
		return (&switcher{Controller: c}).step, pollInterval
	case jobAbort:
		return c.abort, pollInterval
	case jobLift:
		return c.lift, pollInterval
	case jobFlag:
		return c.flag, pollInterval
	}
	return c.revert, pollInterval
}

func (c *Controller) repeat(ctx context.Context, j job) {
	defer c.view.setOutcome(j, nil)
	step, interval := c.stepOf(j)
	for failures := 0; ctx.Err() == nil; {
		topics, err := c.reread(ctx, pointers(c.copies.All()), j.covers)
		if len(topics) > 0 && c.enabled() == nil {
			err = step(ctx, topics)
		}
		if ctx.Err() != nil {
			return
		}
		c.view.setOutcome(j, err)
		if err == nil || errors.As(err, new(waiting)) {
			failures = 0
			sleep.For(ctx, interval)
			continue
		}
		c.lines.Say(j.kind, func() { c.logger.Warn("a step of a migration failed; retrying", "step", j.kind, "error", err) })
		sleep.For(ctx, max(interval, retryBackoff.Delay(failures)))
		failures++
	}
}
