package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"

	"github.com/cpnode/cpnode/bench/kafka"
	"github.com/cpnode/cpnode/bench/plane"
)

// Report is the result of a run. The part of a suite that did not run is nil.
type Report struct {
	*plane.Report
	Kafka *kafka.Report `json:"kafka,omitempty"`
}

// WriteTable prints the report for a terminal.
func (r *Report) WriteTable(w io.Writer) error { return r.write(w, (*plane.Report).WriteTable) }

// WriteMarkdown prints the report as Markdown.
func (r *Report) WriteMarkdown(w io.Writer) error { return r.write(w, (*plane.Report).WriteMarkdown) }

func (r *Report) write(w io.Writer, writePlane func(*plane.Report, io.Writer) error) error {
	if r.Report != nil {
		if err := writePlane(r.Report, w); err != nil || r.Kafka == nil {
			return err
		}
		fmt.Fprint(w, "\n## Kafka port\n\n")
	}
	return r.Kafka.WriteMarkdown(w)
}

// Run runs the selected suites and writes the --markdown file. progress, which may be nil, is told each
// step of the control plane suite, and "" at its end. If anything was measured, the report is returned
// even with an error.
func (b *Benchmark) Run(ctx context.Context, progress func(step string)) (*Report, error) {
	var report Report
	err := b.profiled(func() (err error) {
		if b.suite != Kafka {
			b.plane.Progress = progress
			if report.Report, err = b.runPlane(ctx); progress != nil {
				progress("")
			}
		}
		if b.suite != Plane && err == nil {
			report.Kafka, err = kafka.Run(ctx, b.kafka)
		}
		return err
	})
	if report == (Report{}) {
		return nil, err
	}
	if b.markdown != "" {
		err = errors.Join(err, writeFile(b.markdown, report.WriteMarkdown))
	}
	return &report, err
}

// runPlane runs the control plane suite, after building the binaries that a comparison with a peer needs.
func (b *Benchmark) runPlane(ctx context.Context) (*plane.Report, error) {
	options := b.plane
	if options.Peer != "" && b.BuildForPeer != nil {
		dir, err := os.MkdirTemp("", "bench-binaries-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		if err := b.BuildForPeer(ctx, dir, &options); err != nil {
			return nil, err
		}
	}
	return plane.Run(ctx, options)
}

// profiled runs fn, under the CPU profiler if --cpuprofile is given.
func (b *Benchmark) profiled(fn func() error) error {
	if b.cpuProfile == "" {
		return fn()
	}
	return writeFile(b.cpuProfile, func(w io.Writer) error {
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		return fn()
	})
}

func writeFile(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
