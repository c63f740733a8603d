package health

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/outlier"
)

const (
	// A process reports every urgentInterval, instead of every reportInterval, while this or another process has work to hand over.
	reportInterval = outlier.Quick
	urgentInterval = outlier.RoundEvery / 2
	callTimeout    = outlier.Quick
	// auditDropsShowFor is how long dropped audit events are reported after the last drop.
	auditDropsShowFor = 10 * time.Minute
)

// exchange holds the latest health report and the leader's response.
type exchange struct {
	at         time.Time
	cause      string
	verdict    outlier.Verdict
	unanswered bool // the last report failed; a new leader knows no successor until one reports

	auditDropped   int64
	auditDroppedAt time.Time // when that count last rose
}

// report sends a health report to the leader if a report is due, and returns the leader's verdict. The result is nil if no report was due,
// or the leader did not respond. A report is due after an interval, or as soon as the cause of the reported problem changes.
func (w *Watcher) report(ctx context.Context, e *examination) *outlier.Verdict {
	last := &w.exchange
	shown := w.shownProblem(e)
	interval := reportInterval
	// Report more often while a failover may be pending or in effect, and after a report that got no response.
	if e.handsOver || w.standing.State.IsOut() || last.verdict.Probe || last.unanswered {
		interval = urgentInterval
	}
	if time.Since(last.at) < interval && shown.cause == last.cause {
		return nil
	}
	last.at = time.Now()
	last.cause = shown.cause

	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r, err := w.Plane.ReportHealth(call, w.newReport(e, shown))
	last.unanswered = err != nil
	w.hasStandby.Store(err == nil && r.HasStandby)
	if err != nil {
		w.Logger.Debug("a health report got no response", "error", err)
		last.verdict = outlier.Verdict{}
		return nil
	}
	w.nonConverters.Store(&r.NonConverters)
	w.wasHeard.Store(true)
	w.checkAddresses(ctx, r)
	last.verdict = outlier.Verdict{
		Probe: r.Probe, ProbeLarge: r.ProbeLarge, HasSuccessor: r.HasSuccessor, OverLimit: r.OverLimit, Needed: r.Needed,
		NextLeader: r.NextLeader,
	}
	return &last.verdict
}

// shownProblem returns the problem to report to operators, which is normally the worst current problem. A withdrawn broker keeps reporting
// the reason for the withdrawal, unless a current problem is itself serious enough for a withdrawal (isDisabling).
func (w *Watcher) shownProblem(e *examination) problem {
	why := w.withdrawn.Load()
	switch {
	// A stateless broker, which has no Node, has lost its session with the control plane.
	case w.Node == nil && w.service.lost: // its reports may still reach the leader
		return problem{api.CauseStaleState, "it gets no responses from the nodes, so its state is stale and it is out of service"}
	case why != nil && !e.worst.isDisabling():
		return *why
	}
	return e.worst
}

// newReport builds the health report for the leader. shown is the problem to report to operators.
func (w *Watcher) newReport(e *examination, shown problem) *api.ReportHealthRequest {
	r := &api.ReportHealthRequest{
		Version: 1, Name: w.Name, IsNode: w.Node != nil, Listeners: []string{}, NoConversion: w.NoConversion,
		Cause: shown.cause, Detail: shown.detail, Withdrawn: w.standing.State.IsOut(), HandsOver: e.handsOver,
		Rounds: e.Rounds, StuckMs: e.Stuck.Milliseconds(), StrandedObjects: e.Stranded, GlueSettings: w.GlueSettings,
		OAuthSettings: w.OAuthSettings, TableStore: w.TableStore, HasAuditLog: w.AuditDropped != nil, AuditDropped: w.recentAuditDrops(),
	}
	for _, a := range w.addresses {
		r.Listeners = append(r.Listeners, a.Listener)
	}
	if w.RejectedCertificate != nil {
		r.RejectedCertificate = w.RejectedCertificate()
	}
	if e.broker != nil {
		r.BrokerID = e.broker.ID()
		r.Addresses = w.reportAddresses(e.broker)
	}
	return r
}

// recentAuditDrops returns the number of audit events dropped since startup, or 0 if none was dropped within auditDropsShowFor.
func (w *Watcher) recentAuditDrops() int64 {
	if w.AuditDropped == nil {
		return 0
	}
	last := &w.exchange
	if dropped := w.AuditDropped(); dropped > last.auditDropped {
		last.auditDropped = dropped
		last.auditDroppedAt = time.Now()
	}
	if time.Since(last.auditDroppedAt) > auditDropsShowFor {
		return 0
	}
	return last.auditDropped
}
