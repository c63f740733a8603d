package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// run is one execution of a workload.
type run struct {
	options
	work  work
	dir   string
	table *table

	title    string // of the rows that are reported next
	requests *phase // goes into the next row
	peers    int    // started so far
	// peakMemory is the most anonymous memory that a broker of cpnode had, in bytes.
	peakMemory int64

	// leaveKafka has onKafka leave its cluster in warmKafka, for the next work.
	leaveKafka bool
	warmKafka  *peer
}

// mostPhases is how many timed phases a work has at most.
const mostPhases = 10

func (r *run) execute(ctx context.Context) error {
	began, limit := time.Now(), r.work.limit+mostPhases*r.duration
	fmt.Fprintf(os.Stderr, "== %s\n", r.work.name)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("exceeded the time limit of %s", limit))
	defer cancel()
	r.title = r.work.name
	err := r.work.measure(ctx, r)
	if err = errors.Join(err, context.Cause(ctx)); err != nil {
		fmt.Fprintln(os.Stderr, "   failed:", err)
	}
	if r.peakMemory > 0 {
		peak := float64(r.peakMemory) / mebi
		r.table.memory = append(r.table.memory, row{work: "peak anonymous memory of a broker", figure: r.work.name, measured: number(peak) + " MiB", target: atMost(peak, memoryTarget, " MiB")})
	}
	fmt.Fprintf(os.Stderr, "   took %.0f s, peak memory %d MiB\n", time.Since(began).Seconds(), r.peakMemory/mebi)
	return err
}

// size chooses between the real size of something and that of --quick.
func size[T any](r *run, full, quick T) T {
	if r.quick {
		return quick
	}
	return full
}

// length is that of a timed phase.
func (r *run) length(full, quick time.Duration) time.Duration {
	return cmp.Or(r.duration, size(r, full, quick))
}

// describe sets the first column of the rows that follow.
func (r *run) describe(format string, args ...any) { r.title = fmt.Sprintf(format, args...) }

// withRequests puts the GETs and PUTs of a phase into the next row.
func (r *run) withRequests(p phase) *run {
	r.requests = &p
	return r
}

// report adds a row.
func (r *run) report(figure, measured string, t target) {
	added := row{work: r.title, figure: figure, measured: measured, target: t}
	if r.requests != nil {
		added.gets, added.puts = number(r.requests.Gets), number(r.requests.Puts)
	}
	r.table.rows, r.requests = append(r.table.rows, added), nil
	fmt.Fprintln(os.Stderr, "  ", added.progress())
}

// note adds a row without a target. Here and below, a unit begins with its space.
func (r *run) note(figure string, value float64, unit string) {
	r.report(figure, number(value)+unit, target{})
}

func (r *run) atMost(figure string, value, limit float64, unit string) {
	r.report(figure, number(value)+unit, atMost(value, limit, unit))
}

func (r *run) atLeast(figure string, value, limit float64, unit string) {
	r.report(figure, number(value)+unit, atLeast(value, limit, unit))
}

func (r *run) noteLatency(figure string, l latencies) {
	r.report(figure+" p50; p99", fmt.Sprintf("%s; %s ms", number(l.quantile(0.5)), number(l.quantile(0.99))), target{})
}

// setting records something that differs from the defaults, for the list below the table.
func (r *run) setting(text string) {
	if r.table.settings == nil {
		r.table.settings = map[string][]string{}
	}
	known := r.table.settings[r.work.name]
	if len(known) == 0 {
		r.table.works = append(r.table.works, r.work.name)
	}
	if !slices.Contains(known, text) {
		r.table.settings[r.work.name] = append(known, text)
	}
}
