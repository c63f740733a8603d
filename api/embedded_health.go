package api

import (
	"cmp"
	"context"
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
	// uploadedTTL is how long a report proves that the PUTs of its process succeed. One that is asked reports more often.
	uploadedTTL = 2 * time.Second
	// standbyTTL is four times the interval at which a broker reports while it is withdrawn.
	standbyTTL = 2 * time.Second
	// maxHealthReports is several times the number of brokers that a leader can serve.
	maxHealthReports = 4096
)

// healthBoard has the latest report of each process. Reports expire, so those of an earlier leadership do not count.
type healthBoard struct {
	mu      sync.Mutex
	reports map[reporter]healthReport
	sweptAt time.Time
	// askedAt is when a process last had work to hand over.
	askedAt time.Time
	// starvedAt and uploadedLargeAt are when any process last reported that.
	starvedAt, uploadedLargeAt time.Time
	// standbyAt is when a broker last reported that it is withdrawn.
	standbyAt time.Time

	addresses addressBoard
}

// reporter has the broker's id, because several brokers without disks may have one name.
type reporter struct {
	name     string
	isNode   bool
	brokerID int32
}

type healthReport struct {
	ReportHealthRequest
	at time.Time
}

// isSpared reports whether a process is free of what ails another, so that it can take that one's work.
func (r *healthReport) isSpared(sick *ReportHealthRequest) bool {
	switch {
	case r.Cause == CauseStaleState || r.Withdrawn:
		return false
	case sick.Cause == CauseStaleState:
		return true
	case sick.Refused && !r.Unthrottled:
		return false
	}
	return r.Cause != CauseObjectStore && r.Uploaded && time.Since(r.at) < uploadedTTL
}

// add reports whether some process waits for the others to try a PUT.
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

// compare reports whether a process should try a large PUT. A starved one tries only after another has succeeded, since in an
// overload that all share its probes would take the link from the records.
func (b *healthBoard) compare(r *ReportHealthRequest) (probeLarge bool) {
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

// hasStandby reports whether a withdrawn broker waits to return. One that is stopping reports no broker id.
func (b *healthBoard) hasStandby(r *ReportHealthRequest) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Withdrawn && r.BrokerID != 0 {
		b.standbyAt = time.Now()
	}
	return !r.Withdrawn && time.Since(b.standbyAt) < standbyTTL
}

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

func (b *healthBoard) problems() (all []BrokerProblem) {
	for _, r := range b.current() {
		if r.Cause != "" {
			all = append(all, BrokerProblem{r.Name, r.IsNode, r.Cause, r.Detail, r.Withdrawn})
		}
	}
	slices.SortFunc(all, func(x, y BrokerProblem) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// reportHealth costs a healthy process one update of a map. A process that reports nothing is never a successor.
func reportHealth(ctx context.Context, e *Embedded, r *ReportHealthRequest) (*ReportHealthResponse, error) {
	// A leader whose disk hangs has given up before it knows its successor, and could not have a broker fenced.
	if e.node.LeaderID() != e.id || !e.optional.leading() {
		return nil, raftnode.ErrNotLeader
	}
	response := &ReportHealthResponse{Probe: e.health.add(r), ProbeLarge: e.health.compare(r), HasStandby: e.health.hasStandby(r)}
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
	for _, other := range e.health.current() { // in no fixed order, so a node that cannot lead is not named every time
		if !other.isSpared(r) {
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

func (b *BrokerStatus) hasListeners(names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(b.Listeners, func(l ops.Listener) bool { return l.Name == name }) {
			return false
		}
	}
	return true
}
