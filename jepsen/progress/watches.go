package progress

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/starvation"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// segmentKey ends with the time of the segment's last entry, in Unix milliseconds; see archive/keys.go.
var segmentKey = regexp.MustCompile(`/segments/\d+-\d+-(\d+)(?:-\d+)?$`)

// archiveWatch reads the recovery point off the bucket's uploads, since a sick leader may report a wrong one.
type archiveWatch struct {
	mu     sync.Mutex
	latest time.Time // of the entries that the archive has
}

func watchArchive(bucket *s3sim.Server) *archiveWatch {
	w := &archiveWatch{latest: time.Now()}
	bucket.SetHook(w.observe)
	return w
}

// observe is called when an upload has passed its door and its latency, just before the object is stored.
func (w *archiveWatch) observe(r s3sim.Request) s3sim.Fault {
	match := segmentKey.FindStringSubmatch(r.Key)
	if match == nil || r.Method != http.MethodPut {
		return s3sim.Fault{}
	}
	ms, _ := strconv.ParseInt(match[1], 10, 64) // they are digits
	w.mu.Lock()
	defer w.mu.Unlock()
	if at := time.UnixMilli(ms); at.After(w.latest) {
		w.latest = at
	}
	return s3sim.Fault{}
}

// recoveryPoint relies on clients that write all the time.
func (w *archiveWatch) recoveryPoint() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.latest)
}

// starvedTimes are those in which the machine ran nobody.
type starvedTimes struct {
	mu    sync.Mutex
	spans []verify.Span
}

// watchStarvation watches until the testbed closes.
func watchStarvation(ctx context.Context, t *runner.Testbed) *starvedTimes {
	s := &starvedTimes{}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	rest := func(d time.Duration) bool { return sleep.For(ctx, d) == nil }
	go func() { ended <- starvation.Watch(t.Path("synced"), t.Now, rest, s.add) }()
	t.Defer(func() error {
		cancel()
		return <-ended
	})
	return s
}

func (s *starvedTimes) add(begin, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spans = append(s.spans, verify.Span{Begin: time.Duration(begin), End: time.Duration(end)})
}

func (s *starvedTimes) all() []verify.Span {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.spans)
}
