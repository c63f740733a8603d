package storehealth

import "time"

const (
	// largeFailAfter is longer than an overloaded store needs to finish the oldest upload.
	largeFailAfter = 6 * time.Second
	// maxProbeBytes keeps a probe from failing only because the link is narrow.
	maxProbeBytes = 256 << 10
)

// largeUploads notices a path that passes the usual probe, but no larger upload, as a faulty proxy can. Probes then take the
// size of those uploads, and smaller successes prove nothing.
type largeUploads struct {
	since time.Time // when the first one began that no success has followed; zero if there is none
	size  int64     // of the smallest since then, up to maxProbeBytes
}

func (l *largeUploads) begin(size int64) {
	switch {
	case size <= probeBytes:
	case l.since.IsZero():
		*l = largeUploads{time.Now(), min(size, maxProbeBytes)}
	default:
		l.size = min(l.size, size)
	}
}

func (l *largeUploads) succeed(size int64) {
	if size >= l.size {
		*l = largeUploads{}
	}
}

func (l *largeUploads) areInDoubt() bool {
	return !l.since.IsZero() && time.Since(l.since) >= largeFailAfter
}

// probeSize is that of a PUT which shows that the store works.
func (l *largeUploads) probeSize() int64 {
	if l.areInDoubt() {
		return l.size
	}
	return probeBytes
}
