package glue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

const (
	// maxJobs bounds a cycle, so that a new erasure waits for at most a few seconds of other work.
	maxJobs = 32
	// parallelJobs is enough concurrent jobs to keep the pacer busy while a request takes up to 400 ms.
	parallelJobs = 8
	// loneOutages is the value of retry.outages at which Glue is assumed to fail only for that job's name.
	loneOutages = 3
)

// runJobs runs the most urgent jobs that are not delayed. The jobs run concurrently. A job's failure is recorded as a problem of the job's
// tables, unless the error affects all names, as in an outage. Such an error stops the cycle, and is returned.
func (p *Publisher) runJobs(ctx context.Context, c *cluster, jobs []*job, totals *Totals) error {
	var mu sync.Mutex // guards totals and p.term
	var isStopped atomic.Bool
	var group errgroup.Group
	group.SetLimit(parallelJobs)
	selected := p.selectJobs(jobs)
	if err := p.reportPostponed(ctx, c); err != nil {
		return err
	}
	for _, j := range selected {
		group.Go(func() error {
			if isStopped.Load() {
				return nil
			}
			r := &reconciler{Publisher: p, job: j, cluster: *c}
			err := r.run(ctx)
			mu.Lock()
			next, stopsCycle := p.term.noteJob(r, err)
			totals.add(r.changes, err)
			mu.Unlock()
			switch {
			case err == nil:
				return nil
			case stopsCycle || ctx.Err() != nil:
				isStopped.Store(true)
				return err
			}
			return r.report(ctx, err, next.failures == 1)
		})
	}
	return group.Wait()
}

// reportPostponed records a problem for the tables of postponed jobs. A postponed job is a removal that waits because an earlier
// CreateTable request may still reach Glue. No problem is recorded if the request has not failed, but is only presumed to have been sent by
// an earlier leader. Glue is healthy in that case, and a problem would let the table sweeper delete files to which the entry points.
func (p *Publisher) reportPostponed(ctx context.Context, c *cluster) error {
	for _, j := range p.term.postponed {
		if !p.term.lateCreations[j.name].hasFailed {
			continue
		}
		if err := p.reportFailure(ctx, c, j.tables, p.errPostponed(j)); err != nil {
			return err
		}
	}
	return nil
}

// errPostponed returns the error that explains why a job cannot remove its entry yet. A CreateTable that arrived after the removal would
// bring the entry back.
func (p *Publisher) errPostponed(j *job) error {
	return fmt.Errorf("an unconfirmed request to create the Glue table %s.%s may still arrive; the leader removes that table within %v",
		p.Target.Database, j.name, lateRequestDelay)
}

func (t *Totals) add(changes int64, err error) {
	t.Checked++
	t.Changed += changes
	if err != nil {
		t.Failed++
	}
}

// selectJobs returns up to maxJobs jobs for this cycle. A job is omitted while backing off after a failure, or if the job would remove a
// name for which an earlier CreateTable may still reach Glue (lateCreations). The result has either only strays or no strays, so that no
// erasure completes while a stray is being removed. selectJobs also drops the retries of names that no longer have a job.
func (p *Publisher) selectJobs(jobs []*job) (selected []*job) {
	retries := map[string]retry{}
	maps.DeleteFunc(p.term.lateCreations, func(_ string, late lateCreation) bool { return time.Now().After(late.until) })
	p.term.postponed = nil
	var afterOutage []*job
	for _, j := range jobs {
		r, hasFailed := p.term.retries[j.name]
		if hasFailed {
			retries[j.name] = r
		}
		_, mayBeCreated := p.term.lateCreations[j.name]
		switch {
		case mayBeCreated && j.hasRemoval:
			// CreateTable is unconditional. If the request arrived after the removal, Glue would have an old pointer that no record tracks.
			p.term.postponed = append(p.term.postponed, j)
		// The job is backing off after a failure. A change in what waits for the job (an erasure or a removal) ends the backoff.
		case time.Now().Before(r.at) && r.demand == j.demand:
		case hasFailed && !r.isDelayed:
			afterOutage = append(afterOutage, j)
		default:
			selected = append(selected, j)
		}
	}
	p.term.retries = retries
	// A job that hit an outage runs after the untried jobs of the same urgency, in case Glue fails only for that name.
	selected = append(selected, afterOutage...)
	slices.SortStableFunc(selected, compareRank)
	if len(selected) > 0 && selected[0].isStray {
		selected = slices.DeleteFunc(selected, func(j *job) bool { return !j.isStray })
	}
	return selected[:min(len(selected), maxJobs)]
}

// noteJob records a job's outcome, and schedules the retry of a failed job. stopsCycle reports whether the error also affects all other
// jobs. The receiver is the publisher's in-memory state for one period of leadership.
func (t *term) noteJob(r *reconciler, err error) (next retry, stopsCycle bool) {
	if err == nil {
		t.successes++
		delete(t.retries, r.name)
		delete(t.listing.suspects, r.name)
		return next, false
	}
	settledAt := time.Now().Add(lateRequestDelay)
	// The failed CreateTable may still reach Glue, so removals of the name must wait until settledAt.
	if r.hasUnconfirmedCreation {
		t.lateCreations[r.name] = lateCreation{until: settledAt, hasFailed: true}
	}
	// The failed request may still take effect, so list the database once the request must have arrived.
	if isOutage(err) && settledAt.Before(t.listAt) {
		t.listAt = settledAt
	}
	superseded, isSuperseded := errors.AsType[*successorError](err)
	if isSuperseded {
		t.listing.successor = superseded.cluster
	}
	last := t.retries[r.name]
	next = retry{failures: last.failures, outages: last.outages, successes: t.successes, demand: r.demand}
	// If other jobs keep succeeding between this job's attempts, Glue fails only for this name, and the cycle can continue.
	if errors.Is(err, ErrUnavailable) && t.successes > last.successes {
		next.outages++
	}
	failsAlone := next.outages >= loneOutages
	// worker.Unavailable means that cpnode's own control plane cannot respond, whereas isOutage concerns Glue.
	stopsCycle = isSuperseded || worker.Unavailable(err) || (isOutage(err) && !failsAlone)
	// The worker backs off after a stopped cycle, so also delaying the job would only keep Glue out of date for longer. A stray is always
	// delayed, because no other job runs while a stray is selected.
	if !stopsCycle || r.isStray {
		next.isDelayed = true
		next.at = time.Now().Add(jobBackoff.Delay(next.failures))
		next.failures++
	}
	t.retries[r.name] = next
	return next, stopsCycle
}

// report records a job's error as the problem of the job's tables. The error is logged only for the first failure.
func (r *reconciler) report(ctx context.Context, failure error, isFirst bool) error {
	// errBlocked means that another writer's entry has the name. The job has already recorded that problem.
	if errors.Is(failure, errBlocked) {
		if isFirst {
			r.worker.Logger.Warn("a table cannot be published to Glue", "name", r.name, "reason", r.describeConflict())
		}
		return nil
	}
	if isFirst {
		r.worker.Logger.Warn("a table cannot be updated in Glue; retrying", "name", r.name, "error", failure)
	}
	var current []*table // read again, because the job may have changed their records
	err := r.View(ctx, func(tx *store.ReadTx) error {
		for _, planned := range r.tables {
			t, err := readTable(tx, planned.id)
			if err != nil {
				return err
			}
			if t != nil && t.concerns(r.name) {
				current = append(current, t)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.reportFailure(ctx, &r.cluster, current, failure)
}
