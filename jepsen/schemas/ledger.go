package schemas

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cpnode/cpnode/jepsen/report"
)

// The violations.
const (
	TwoSchemas = "one id has two schemas"
	Lost       = "an acknowledged schema is lost"
	NotFound   = "an acknowledged schema is not found at once"
)

// What is counted.
const (
	acknowledged = "acknowledged"
	readBack     = "read back at another broker"
	purged       = "deleted permanently"
	lostInWindow = "lost within a restore's window, or with the topic"
)

// maxViolations keeps the report readable.
const maxViolations = 10

// ack is a registration that was acknowledged.
type ack struct {
	version
	// MayBeLost is set if it was deleted, or came too late for the archive.
	MayBeLost bool
	gone      bool // counted as lost
}

// ledger is what the clients were told. It is safe for concurrent use.
type ledger struct {
	mu         sync.Mutex
	acks       []ack
	texts      map[int32]string // by id
	counts     report.Counts
	violations []string
	// losing is set while the topic is deleted, when a version may be gone or replaced before it is read back.
	losing atomic.Bool
}

func newLedger() *ledger { return &ledger{texts: map[int32]string{}, counts: report.Counts{}} }

// acknowledge notes a registration. One that is about to be deleted still takes its id.
func (l *ledger) acknowledge(v version, temporary bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks = append(l.acks, ack{version: v, MayBeLost: temporary, gone: temporary})
	l.counts[acknowledged]++
	l.checkID(v)
}

// readBack notes what another broker returned for an acknowledged version; got is zero if it found nothing.
func (l *ledger) readBack(want, got version) {
	if l.losing.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[readBack]++
	switch got.Text {
	case "":
		l.violate(NotFound, "%+v", want)
	case want.Text:
	default:
		l.violate(TwoSchemas, "%+v was read as %s", want, got.Text)
	}
}

// compare checks a list that was requested after the first acks.
func (l *ledger) compare(acks int, listed []version) {
	l.mu.Lock()
	defer l.mu.Unlock()
	present := map[version]bool{}
	for _, v := range listed {
		present[v] = true
		l.checkID(v)
	}
	for i := range l.acks[:acks] {
		switch a := &l.acks[i]; {
		case present[a.version] || a.gone:
		case a.MayBeLost:
			a.gone = true
			l.counts[lostInWindow]++
		default:
			l.violate(Lost, "%+v", a.version)
		}
	}
}

func (l *ledger) checkID(v version) {
	if known, given := l.texts[v.ID]; given && known != v.Text {
		l.violate(TwoSchemas, "%d is %s and %s", v.ID, known, v.Text)
	}
	l.texts[v.ID] = v.Text
}

func (l *ledger) violate(kind, format string, args ...any) {
	if len(l.violations) < maxViolations {
		l.violations = append(l.violations, kind+": "+fmt.Sprintf(format, args...))
	}
}

// mayLoseFrom marks all but the first acks.
func (l *ledger) mayLoseFrom(acks int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := acks; i < len(l.acks); i++ {
		l.acks[i].MayBeLost = true
	}
}

func (l *ledger) count(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[what]++
}

func (l *ledger) length() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acks)
}

func (l *ledger) violated() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.violations) > 0
}
