package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

const (
	// healthReportTTL is three times the interval at which a healthy process reports.
	healthReportTTL = 6 * time.Second
	// urgentTTL is four times the interval at which a process reports while it hands over or is withdrawn.
	urgentTTL = 2 * time.Second
	// maxHealthReports is several times the number of brokers that a leader can serve.
	maxHealthReports = 4096
)

// healthBoard holds, on the leader, the latest health report of each node and broker. It lets a sick process find out whether others
// are healthy, so that it leaves service only if its problem is its own, and not one of the whole object store. Reports expire, so
// those from an earlier term as leader do not count.
type healthBoard struct {
	// mu guards the fields before addresses. The others have their own locks. None is held while another is taken.
	mu      sync.Mutex
	reports map[reporter]healthReport
	sweptAt time.Time
	// lastAt is the time of the latest report, and firstAt that of the first one in this term as leader.
	firstAt, lastAt time.Time
	// suspect is the latest report of a process that doubts its path to the object store.
	suspect healthReport
	// standbyAt is when a broker last reported that it is withdrawn.
	standbyAt time.Time

	addresses     addressBoard
	nonConverters nonConverters
}

// reporter identifies a process. It includes the broker's id, because several brokers without disks may have one name.
type reporter struct {
	name     string
	isNode   bool
	brokerID int32
}

type healthReport struct {
	ReportHealthRequest
	at time.Time
}

func (r *ReportHealthRequest) reporter() reporter {
	if r.IsNode {
		return reporter{name: r.Name, isNode: true}
	}
	return reporter{name: r.Name, brokerID: r.BrokerID}
}

// process is the reporter as it is now, apart from what only the state knows.
func (r *healthReport) process() outlier.Process {
	evidence := outlier.Evidence{Rounds: r.Rounds, Stuck: time.Duration(r.StuckMs) * time.Millisecond}
	p := outlier.Process{Evidence: evidence.Later(time.Since(r.at)), HandsOver: r.HandsOver, Out: r.Withdrawn}
	p.Stale = r.Cause == CauseStaleState
	p.Slow = r.Cause == CauseObjectStoreSlow
	if r.IsNode {
		p.Node = r.Name
	}
	return p
}

func (r *healthReport) problem(cause, detail string) BrokerProblem {
	return BrokerProblem{Name: r.Name, IsNode: r.IsNode, Cause: cause, Detail: detail}
}

// add stores a report. It returns a suspect, if there is one, and whether the board is old enough to know all withdrawn brokers.
func (b *healthBoard) add(r healthReport) (suspects []outlier.Process, isComplete bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.reports == nil {
		b.reports = map[reporter]healthReport{}
	}
	if now.Sub(b.sweptAt) > healthReportTTL {
		b.sweptAt = now
		maps.DeleteFunc(b.reports, func(_ reporter, r healthReport) bool { return now.Sub(r.at) > healthReportTTL })
	}
	key := r.reporter()
	if _, known := b.reports[key]; known || len(b.reports) < maxHealthReports {
		b.reports[key] = r
	}
	if now.Sub(b.lastAt) > healthReportTTL {
		b.firstAt = now
	}
	b.lastAt = now
	if r.HandsOver && r.Cause != CauseStaleState {
		b.suspect = r
	}
	if now.Sub(b.suspect.at) < urgentTTL {
		suspects = append(suspects, b.suspect.process())
	}
	return suspects, now.Sub(b.firstAt) >= urgentTTL
}

// hasStandby records whether the reporter is withdrawn, and tells one that is in service whether a withdrawn broker is waiting to
// return. A broker that is stopping reports no id, and does not count.
func (b *healthBoard) hasStandby(r *ReportHealthRequest) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Withdrawn && r.BrokerID != 0 {
		b.standbyAt = time.Now()
	}
	return !r.Withdrawn && time.Since(b.standbyAt) < urgentTTL
}

// current returns the reports that have not expired.
func (b *healthBoard) current() (all []healthReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.reports {
		if time.Since(r.at) <= healthReportTTL {
			all = append(all, r)
		}
	}
	return all
}

// problems returns what the current reports show to be wrong, ordered by name.
func (b *healthBoard) problems() (all []BrokerProblem) {
	reports := b.current()
	for _, r := range reports {
		if r.Cause != "" {
			all = append(all, BrokerProblem{r.Name, r.IsNode, r.Cause, r.Detail, r.Withdrawn})
		}
		if r.AuditDropped > 0 {
			detail := fmt.Sprintf("its audit log has recently dropped events, %d since it started", r.AuditDropped)
			all = append(all, r.problem(causeAuditLog, detail))
		}
		if r.RejectedCertificate != "" {
			all = append(all, r.problem(causeCertificate, r.RejectedCertificate))
		}
	}
	all = append(all, omissions(reports)...)
	all = append(all, disagreements(reports, causeOAuthSettings, (*healthReport).oauthSettings)...)
	all = append(all, disagreements(reports, CauseTableStore, (*healthReport).tableSettings)...)
	all = append(all, glueDisagreements(reports)...)
	slices.SortStableFunc(all, func(x, y BrokerProblem) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// strandedObjects returns those of the current reports, ordered by name. A broker that has returned under a new id has two for a moment.
func (b *healthBoard) strandedObjects() (all []StrandedObjects) {
	byProcess := map[reporter][]string{}
	for _, r := range b.current() {
		if len(r.StrandedObjects) > 0 {
			process := reporter{name: r.Name, isNode: r.IsNode}
			byProcess[process] = append(byProcess[process], r.StrandedObjects...)
		}
	}
	for process, keys := range byProcess {
		slices.Sort(keys)
		all = append(all, StrandedObjects{process.name, process.isNode, slices.Compact(keys)})
	}
	slices.SortFunc(all, func(x, y StrandedObjects) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// reportHealth stores a report and returns the verdict on it. For a healthy process that costs the same however many there are.
func reportHealth(ctx context.Context, e *Embedded, r *ReportHealthRequest) (*ReportHealthResponse, error) {
	// A leader whose disk hangs has stopped leading before it knows its successor. It could not have a broker fenced, so it must not
	// take reports.
	if e.node.LeaderID() != e.id || !e.node.Leading() {
		return nil, raftnode.ErrNotLeader
	}
	own := healthReport{*r, time.Now()}
	others, isComplete := e.health.add(own)
	if r.HandsOver || r.Withdrawn {
		brokers, err := e.brokers(ctx)
		if err != nil {
			return nil, err
		}
		others = otherProcesses(r, e.health.current(), brokers)
	}
	v := outlier.Decide(own.process(), others)
	response := &ReportHealthResponse{
		Probe: v.Probe, ProbeLarge: v.ProbeLarge, OverLimit: v.OverLimit, Needed: v.Needed, NextLeader: v.NextLeader,
		HasSuccessor: v.HasSuccessor, HasStandby: e.health.hasStandby(r),
	}
	if !isComplete && r.Cause != CauseStaleState { // more than half of the brokers could end up out
		response.HasSuccessor = false
	}
	response.Dial, response.Missed = e.health.addresses.add(r)
	response.NonConverters = e.health.nonConverters.add(r)
	return response, nil
}

// otherProcesses joins the reports with the brokers in service. The order of the reports is random, so a node that fails to become the
// leader is not named every time.
func otherProcesses(own *ReportHealthRequest, reports []healthReport, brokers []BrokerStatus) (all []outlier.Process) {
	serving := map[int32]*BrokerStatus{}
	for i, b := range brokers {
		if !b.Fenced && b.BrokerID != own.BrokerID {
			serving[b.BrokerID] = &brokers[i]
		}
	}
	for _, r := range reports {
		if r.reporter() == own.reporter() {
			continue
		}
		p := r.process()
		if b := serving[r.BrokerID]; b != nil {
			p.Serves = true
			p.HasListeners = b.hasListeners(own.Listeners)
			delete(serving, r.BrokerID)
		}
		all = append(all, p)
	}
	for _, b := range serving {
		all = append(all, outlier.Process{Serves: true, HasListeners: b.hasListeners(own.Listeners), Unknown: true})
	}
	return all
}

// hasListeners reports whether a broker has all of the named listeners, and can thus serve the clients of one that has those.
func (b *BrokerStatus) hasListeners(names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(b.Listeners, func(l ops.Listener) bool { return l.Name == name }) {
			return false
		}
	}
	return true
}
