package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

const (
	// healthReportTTL is three times the interval at which a healthy process reports.
	healthReportTTL = 6 * time.Second
	// uploadedTTL is how long a report proves that the PUTs of its process succeed. A process that is asked to probe reports more often
	// than that.
	uploadedTTL = 2 * time.Second
	// standbyTTL is four times the interval at which a broker reports while it is withdrawn.
	standbyTTL = 2 * time.Second
	// maxHealthReports is several times the number of brokers that a leader can serve.
	maxHealthReports = 4096
)

// healthBoard holds, on the leader, the latest health report of each node and broker. It lets a sick process find out whether others
// are healthy, so that it leaves service only if its problem is its own, and not one of the whole object store. Reports expire, so
// those from an earlier term as leader do not count.
type healthBoard struct {
	// mu guards the fields up to addresses, which has its own lock. Neither is held while the other is taken.
	mu      sync.Mutex
	reports map[reporter]healthReport
	sweptAt time.Time
	// askedAt is when a process last had work to hand over.
	askedAt time.Time
	// starvedAt and uploadedLargeAt are when any process last reported that its large PUTs fail (it is "starved"), and that a large
	// PUT has succeeded.
	starvedAt, uploadedLargeAt time.Time
	// standbyAt is when a broker last reported that it is withdrawn.
	standbyAt time.Time

	addresses addressBoard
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

// canTakeOverFrom reports whether the process that sent r is free of the sick one's problem, so that it can take over that one's
// work. A process is sick if it cannot use the object store, or if its state is stale.
func (r *healthReport) canTakeOverFrom(sick *ReportHealthRequest) bool {
	switch {
	case r.Cause == CauseStaleState || r.Withdrawn:
		// The process has a stale state itself, or has left service.
		return false
	case sick.Cause == CauseStaleState:
		// A stale state is a local problem, so any process in service with a fresh state will do, even if its PUTs fail.
		return true
	case sick.Refused && !r.Unthrottled:
		// The object store throttles or ignores the sick process (Refused), and probably all others too. A successor must then
		// have had several PUTs succeed with none throttled (Unthrottled).
		return false
	}
	// Otherwise one recent successful PUT shows that the object store works for this process.
	return r.Cause != CauseObjectStore && r.Uploaded && time.Since(r.at) < uploadedTTL
}

// add stores a report. It returns whether the process should probe the object store, because another one wants to hand its work over
// and needs fresh proof of a healthy successor.
func (b *healthBoard) add(r *ReportHealthRequest) (probe bool) {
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
	key := reporter{name: r.Name, isNode: r.IsNode}
	if !r.IsNode {
		key.brokerID = r.BrokerID
	}
	if _, known := b.reports[key]; known || len(b.reports) < maxHealthReports {
		b.reports[key] = healthReport{*r, now}
	}
	if r.HandsOver {
		b.askedAt = now
	}
	return now.Sub(b.askedAt) < uploadedTTL
}

// shouldProbeLarge records a report's results for large PUTs, and returns whether the process should try one. A process whose large
// PUTs fail tries only after another has succeeded. In an overload that all share, its probes would take bandwidth from the records.
func (b *healthBoard) shouldProbeLarge(r *ReportHealthRequest) (probeLarge bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Starved {
		b.starvedAt = time.Now()
		return time.Since(b.uploadedLargeAt) < uploadedTTL
	}
	if r.UploadedLarge {
		b.uploadedLargeAt = time.Now()
	}
	// One success is enough for a while, however many brokers there are.
	return time.Since(b.starvedAt) < uploadedTTL && time.Since(b.uploadedLargeAt) >= uploadedTTL
}

// hasStandby records whether the reporter is withdrawn, and tells one that is in service whether a withdrawn broker is waiting to
// return. A broker that is stopping reports no id, and does not count.
func (b *healthBoard) hasStandby(r *ReportHealthRequest) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Withdrawn && r.BrokerID != 0 {
		b.standbyAt = time.Now()
	}
	return !r.Withdrawn && time.Since(b.standbyAt) < standbyTTL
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
			detail := fmt.Sprintf("its audit log has recently dropped events, %d since its start", r.AuditDropped)
			all = append(all, BrokerProblem{Name: r.Name, IsNode: r.IsNode, Cause: causeAuditLog, Detail: detail})
		}
		if r.RejectedCertificate != "" {
			all = append(all, BrokerProblem{Name: r.Name, IsNode: r.IsNode, Cause: causeCertificate, Detail: r.RejectedCertificate})
		}
	}
	all = append(all, disagreements(reports, causeOAuthSettings, (*healthReport).oauthSettings)...)
	all = append(all, disagreements(reports, CauseTableStore, (*healthReport).tableSettings)...)
	slices.SortStableFunc(all, func(x, y BrokerProblem) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// reportHealth stores a report, which costs one update of a map. For a process that wants to hand its work over, it also looks for a
// successor for its clients and for leadership. A process that reports nothing is never a successor.
func reportHealth(ctx context.Context, e *Embedded, r *ReportHealthRequest) (*ReportHealthResponse, error) {
	// A leader whose disk hangs has stopped leading before it knows its successor. It could not have a broker fenced, so it must not
	// take reports.
	if e.node.LeaderID() != e.id || !e.optional.leading() {
		return nil, raftnode.ErrNotLeader
	}
	response := &ReportHealthResponse{Probe: e.health.add(r), ProbeLarge: e.health.shouldProbeLarge(r), HasStandby: e.health.hasStandby(r)}
	response.Dial, response.Missed = e.health.addresses.add(r)
	if !r.HandsOver && !r.Withdrawn {
		return response, nil
	}
	brokers, err := e.brokers(ctx)
	if err != nil {
		return nil, err
	}
	substitutes := map[int32]bool{}
	for _, other := range brokers {
		if !other.Fenced && other.BrokerID != r.BrokerID && other.hasListeners(r.Listeners) {
			substitutes[other.BrokerID] = true
		}
	}
	response.Needed = len(substitutes) == 0
	// The order is random, so a node that fails to become the leader is not named every time.
	for _, other := range e.health.current() {
		if !other.canTakeOverFrom(r) {
			continue
		}
		if substitutes[other.BrokerID] {
			response.HasSuccessor = true
		}
		if other.IsNode && other.Name != r.Name {
			response.NextLeader = other.Name
		}
	}
	return response, nil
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
