package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// clientKind is a library in a role: one row of the report.
type clientKind struct {
	library string
	role    clientRole
}

func (k clientKind) String() string {
	roles := map[clientRole]string{
		classicRole: "classic group", consumerRole: "KIP-848 group", shareRole: "share group", streamsRole: "streams group",
		tableRole: "commits of a table",
	}
	return strings.TrimSpace(k.library + " " + cmp.Or(roles[k.role], string(k.role)))
}

// numberedRecord identifies a record of a topic that has a single producer.
type numberedRecord struct{ partition, number int }

// clientHistory holds the events of one client in one trial. Times are those of now.
type clientHistory struct {
	clientKind
	name string // also its group ID or transactional ID, and the topic of a client that writes

	mu         sync.Mutex
	progress   [][]time.Duration // for each partition, the times of its acknowledgements or deliveries
	done       map[numberedRecord]int
	failed     int
	rebalances []time.Duration
	firstError string
	stopped    bool
}

func newClientHistory(kind clientKind, name string, partitions int) *clientHistory {
	return &clientHistory{clientKind: kind, name: name, progress: make([][]time.Duration, partitions), done: map[numberedRecord]int{}}
}

// record adds an event of failoverScript, without the client's name.
func (h *clientHistory) record(at time.Duration, event string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	kind, details, _ := strings.Cut(event, " ")
	switch kind {
	case "done":
		var r numberedRecord
		if _, err := fmt.Sscan(details, &r.partition, &r.number); err != nil || r.partition < 0 || r.partition >= len(h.progress) {
			h.firstError = cmp.Or(h.firstError, "malformed event: "+event)
			return
		}
		// A record that is delivered again is no progress for the application.
		if h.done[r]++; h.done[r] == 1 {
			h.progress[r.partition] = append(h.progress[r.partition], at)
		}
	case "failed":
		h.failed++
		h.firstError = cmp.Or(h.firstError, event)
	case "assigned":
		h.rebalances = append(h.rebalances, at)
	case "stopped":
		h.stopped = true
	default:
		h.firstError = cmp.Or(h.firstError, event)
	}
}

// progressedAfter reports whether every partition has made progress after a time.
func (h *clientHistory) progressedAfter(at time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !slices.ContainsFunc(h.progress, func(times []time.Duration) bool { return len(times) == 0 || times[len(times)-1] <= at })
}

func (h *clientHistory) isStopped() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stopped
}

func (h *clientHistory) errorText() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.firstError
}

// clientResult is what a fault did to one client.
type clientResult struct {
	clientKind
	pause                                     time.Duration
	stuck                                     bool // the client had not recovered when the trial ended
	failed, duplicated, reordered, rebalances int
	lost                                      int // records that were acknowledged but not stored, or that a consumer has skipped
	firstError                                string
}

// observe returns the pause and the rebalances between the fault and the end of the observation. The pause is the longest time that any
// partition went without progress, and begins at that partition's last progress, even if that was before the fault.
func (h *clientHistory) observe(faultAt, end time.Duration) clientResult {
	h.mu.Lock()
	defer h.mu.Unlock()
	result := clientResult{clientKind: h.clientKind}
	for _, times := range h.progress {
		previous := faultAt
		for _, at := range times {
			if at > end {
				break
			}
			if at > faultAt {
				result.pause = max(result.pause, at-previous)
			}
			previous = at
		}
		result.pause = max(result.pause, end-previous)
	}
	for _, at := range h.rebalances {
		if at > faultAt && at <= end {
			result.rebalances++
		}
	}
	return result
}

// countRecords completes the result of a stopped client. stored has the records of a writing client's topic, in the order of their offsets.
func (h *clientHistory) countRecords(result *clientResult, stored []numberedRecord) {
	h.mu.Lock()
	defer h.mu.Unlock()
	result.failed, result.firstError = h.failed, h.firstError
	if !h.role.writes() {
		h.countDeliveries(result)
		return
	}
	seen, highest := map[numberedRecord]bool{}, map[int]int{}
	for _, r := range stored {
		switch {
		case seen[r]:
			result.duplicated++
		case r.number < highest[r.partition]:
			result.reordered++
		}
		seen[r], highest[r.partition] = true, max(highest[r.partition], r.number)
	}
	for r := range h.done {
		if !seen[r] {
			result.lost++
		}
	}
}

func (h *clientHistory) countDeliveries(result *clientResult) {
	highest := map[int]int{}
	for r, deliveries := range h.done {
		result.duplicated += deliveries - 1
		highest[r.partition] = max(highest[r.partition], r.number)
	}
	// A share group begins at the end of the topic, and receives the records that were locked at the fault after newer records.
	if h.role == shareRole {
		return
	}
	for _, number := range highest {
		result.lost += number + 1
	}
	result.lost -= len(h.done)
}
