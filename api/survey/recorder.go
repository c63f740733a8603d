package survey

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/store"
)

const (
	// trafficInterval is the period that the brokers' reports cover.
	trafficInterval = 10 * time.Second
	// recorderRest is how many times as long as a walk took the recorder rests after it, since nobody has asked for it.
	recorderRest = 99
)

// Traffic is what the history needs beyond the state.
type Traffic struct {
	// FetchedBytesPerSecond is that of all brokers in the last 10 s.
	FetchedBytesPerSecond float64
	// Produces counts this node's Produce requests since its start, and Commits its commit-file requests.
	Produces, Commits Latency
}

// Latency is a number of requests, and the sum of their durations.
type Latency struct {
	Count   uint64
	Seconds float64
}

// meanSince is unknown without a request.
func (l Latency) meanSince(before Latency) float32 {
	if l.Count <= before.Count {
		return unknown
	}
	return float32((l.Seconds - before.Seconds) / float64(l.Count-before.Count))
}

// recorder fills the history. It has its own walks, so that they never stand in for one that a caller asks for.
type recorder struct {
	surveyor *Surveyor
	read     func(func(*store.ReadTx) error) error
	before   *Survey // only its marks
	recorded time.Time
	rested   time.Time

	// Of the ticks since the last point:
	began   Traffic
	fetched float64
	ticks   int
}

func newRecorder(ctx context.Context, s *Surveyor) *recorder {
	read := func(fn func(*store.ReadTx) error) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return s.read(fn)
	}
	// The first tick records a point.
	return &recorder{surveyor: s, read: read, before: noSurvey(), recorded: s.clock.Now().Add(trafficInterval - historyStep)}
}

// tick adds the steps that are over. If a walk fails or must wait, the next one covers its steps.
func (r *recorder) tick(t Traffic) {
	now := r.surveyor.clock.Now()
	s := r.surveyor
	r.fetched += t.FetchedBytesPerSecond
	r.ticks++
	steps := int((now.Sub(r.recorded) + trafficInterval/2) / historyStep)
	if steps < 1 || now.Before(r.rested) {
		return
	}
	w := &walk{read: r.read, clock: s.clock, lags: s.Lags, rows: MaxRows, before: r.before}
	if w.run() != nil { // the node cannot be read, which its health reports
		return
	}
	latency := t.Produces.meanSince(r.began.Produces)
	if latency < 0 {
		latency = t.Commits.meanSince(r.began.Commits)
	}
	o := &w.found.all
	s.history.add(o, point{o.bytesInWithin(time.Duration(steps) * historyStep), float32(r.fetched / float64(r.ticks)), latency}, steps)
	r.recorded = r.recorded.Add(time.Duration(steps) * historyStep)
	r.before = &Survey{marks: w.found.marks}
	r.rested = now.Add(recorderRest * s.clock.Since(now))
	r.began = t
	r.fetched = 0
	r.ticks = 0
}

// bytesInWithin is the mean rate of the last slots of BytesWritten.
func (o *Overview) bytesInWithin(d time.Duration) float32 {
	last := o.BytesWritten[max(0, len(o.BytesWritten)-int(d.Milliseconds()/slotMs)):]
	var sum int64
	for _, bytes := range last {
		sum += bytes
	}
	return float32(sum) * 1000 / float32(max(1, len(last))*slotMs)
}
