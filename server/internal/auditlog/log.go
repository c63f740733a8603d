package auditlog

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/asyncwriter"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Stdout is the path that selects standard output.
const Stdout = "stdout"

const (
	// interval is how long repeated events are counted before their summary line is written.
	interval = time.Minute
	// bufferBytes is how much is buffered while the output is blocked. Half of the buffer is reserved for changes.
	bufferBytes = 32 << 20
	// closeTimeout bounds the wait for a blocked output.
	closeTimeout = 2 * time.Second
)

// Log is the audit log of one process. It is safe for concurrent use.
type Log struct {
	process string
	to      io.Writer
	out     *asyncwriter.Writer // a non-blocking wrapper around to
	repeats *repeats
	logger  *slog.Logger

	stop    context.CancelFunc
	running sync.WaitGroup

	limited    atomic.Int64 // events that were dropped before they reached out
	unreported atomic.Int64 // the part of limited that found the buffer half full, and that no line has reported yet
}

// New returns a log that appends to a file, or writes to Stdout. No file is touched before Start. Failed writes are reported to logger.
func New(path, process string, logger *slog.Logger) *Log {
	if path == Stdout {
		return newLog(os.Stdout, process, logger)
	}
	return newLog(&file{path: path, maxBytes: maxFileBytes}, process, logger)
}

// newLog returns a log that writes to the given writer through a buffer. Write failures are logged at most once a minute.
func newLog(to io.Writer, process string, logger *slog.Logger) *Log {
	l := &Log{process: process, to: to, repeats: newRepeats(), logger: logger, stop: func() {}}
	failures := &lograte.Lines{For: time.Minute}
	warn := func(err error) {
		failures.Say("", func() { logger.Error("the audit log cannot be written, so events are dropped", "error", err) })
	}
	l.out = asyncwriter.NewSized(to, bufferBytes, l.reportGap, warn)
	return l
}

// Start writes the first line, and returns an error if the file cannot be written. Call Start once.
func (l *Log) Start(version string) error {
	text := line{Event: eventStart, Details: version}.encode(l.process, time.Now())
	to := io.Writer(l.out) // a blocked standard output must not keep the process from starting
	if f, isFile := l.to.(*file); isFile {
		to = f
		if f.endsInsideLine() {
			text = append([]byte{'\n'}, text...)
		}
	}
	if _, err := to.Write(text); err != nil {
		return err
	}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	l.running.Go(func() { l.run(ctx) })
	return nil
}

// Close writes the remaining counts and the last line, if the log was started. Close is idempotent, and never fails.
func (l *Log) Close() error {
	l.stop()
	l.running.Wait()
	return nil
}

// run writes the summaries of repeated events after each interval. When ctx ends, run writes the stop line and flushes the output.
func (l *Log) run(ctx context.Context) {
	for ctx.Err() == nil {
		_ = sleep.For(ctx, interval) // the last interval ends early
		l.endInterval()
	}
	l.write(line{Event: eventStop})
	l.out.Flush(closeTimeout)
	if lost := l.out.Unwritten() + int(l.unreported.Load()); lost > 0 {
		l.logger.Error("the audit log ends with a gap, because its output is blocked or has failed", "lines_at_most", lost)
	}
}

// Record logs an event. A successful change is always written. A repeated event is only counted, and other events are dropped while the
// output buffer is at least half full, which reserves the rest for changes.
func (l *Log) Record(e access.AuditEvent) {
	switch {
	// The event itself reports that the caller has dropped events at a limit.
	case e.Kind == access.AuditDropped:
		l.limited.Add(1)
		l.write(lineOf(&e))
	// A client's first use of a topic in an hour is already deduplicated, so the event bypasses l.repeats.
	case isTopicUse(&e):
		l.writeIfCapacity(lineOf(&e))
	// A change that has succeeded, at least in part. Routine marks the events that applications cause all the time.
	case !e.Routine && strings.HasPrefix(e.Outcome, access.AuditOK):
		l.write(lineOf(&e))
	case l.repeats.admit(e):
		l.writeIfCapacity(lineOf(&e))
	}
}

// isTopicUse reports whether an event is a Kafka client's first read or write of a topic in an hour. The access guard has already limited
// and deduplicated such events.
func isTopicUse(e *access.AuditEvent) bool {
	return e.Kind == access.AuditWrite || (e.Kind == access.AuditRead && e.Port == access.PortKafka)
}

// Dropped returns the number of events that were neither written nor counted as a repetition.
func (l *Log) Dropped() int64 { return l.limited.Load() + l.out.Dropped() }

// endInterval writes a summary line for each repeated event, and the counts of dropped events.
func (l *Log) endInterval() {
	repeated, dropped := l.repeats.endInterval()
	for _, summary := range repeated {
		l.writeIfCapacity(summary)
	}
	for _, notice := range dropped {
		l.limited.Add(int64(notice.Count))
		l.write(notice)
	}
	// Report the events that were dropped while the buffer was half full, now that the buffer has capacity again.
	if l.hasCapacity() && l.unreported.Load() > 0 {
		l.write(gapOf(int(l.unreported.Swap(0))))
	}
	// Retry the notice about lines that the output itself has lost (reportGap), which would otherwise wait for the next event.
	l.out.Report()
}

func (l *Log) write(entry line) { _, _ = l.out.Write(entry.encode(l.process, time.Now())) }

func (l *Log) hasCapacity() bool { return l.out.Buffered() < bufferBytes/2 }

// writeIfCapacity writes a line unless the buffer is at least half full, in which case the line's events are counted as dropped. The second
// half of the buffer is reserved for successful changes.
func (l *Log) writeIfCapacity(entry line) {
	if l.hasCapacity() {
		l.write(entry)
		return
	}
	events := int64(max(entry.Count, 1))
	l.limited.Add(events)
	l.unreported.Add(events)
}

// reportGap writes a line with the number of lines that were lost while the output was blocked or failing.
func (l *Log) reportGap(to io.Writer, lost int) error {
	_, err := to.Write(gapOf(lost).encode(l.process, time.Now()))
	return err
}

// gapOf returns the line that reports how many events are missing from the log because the output was blocked or failing.
func gapOf(lost int) line {
	return line{Event: eventDropped, Count: lost, Outcome: "the output was blocked or has failed"}
}
