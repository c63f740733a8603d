package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// event is a line of go test -json.
type event struct {
	Action  string
	Package string
	Test    string
	Elapsed float64 // seconds
	Output  string
}

// running is a package whose tests have started.
type running struct {
	began  time.Time
	at     string // the most recently started test
	passed int
	output map[string][]byte // by test; "" for the package itself
}

// report prints the progress of the tests.
type report struct {
	out      io.Writer
	began    time.Time
	packages map[string]*running
	failed   failures
}

// failures has the packages that failed, each with its tests that failed or never ended.
type failures map[string][]string

func newReport(out io.Writer) *report {
	return &report{out: out, began: time.Now(), packages: map[string]*running{}, failed: failures{}}
}

// follow reports events until they end. After each silence of patience, it lists the running tests.
func (r *report) follow(events io.Reader, patience time.Duration) {
	lines := make(chan []byte)
	go func() {
		defer close(lines)
		in := bufio.NewScanner(events)
		in.Buffer(nil, math.MaxInt)
		for in.Scan() {
			lines <- bytes.Clone(in.Bytes())
		}
	}()
	silence := time.NewTicker(patience)
	defer silence.Stop()
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				return
			}
			if r.take(line) {
				silence.Reset(patience)
			}
		case <-silence.C:
			r.waits()
		}
	}
}

// take handles an event, and reports whether it printed anything.
func (r *report) take(line []byte) bool {
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		fmt.Fprintf(r.out, "%s\n", line) // output of the caller, not of go test
		return true
	}
	if e.Action == "build-output" {
		fmt.Fprint(r.out, e.Output)
		return true
	}
	if e.Package == "" {
		return false
	}
	p := r.packages[e.Package]
	if p == nil {
		p = &running{began: time.Now(), output: map[string][]byte{}}
		r.packages[e.Package] = p
	}
	switch e.Action {
	case "run":
		p.at, p.output[e.Test] = e.Test, nil
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") && !strings.HasPrefix(e.Output, "FAIL") { // reported at the end
			p.output[e.Test] = append(p.output[e.Test], e.Output...)
		}
	case "pass", "skip":
		if e.Test == "" {
			return r.end(e, p)
		}
		delete(p.output, e.Test)
		if e.Action == "pass" {
			p.passed++
		}
	case "fail":
		if e.Test == "" {
			return r.end(e, p)
		}
	}
	return false
}

// end reports a package, with the output of its failed tests.
func (r *report) end(e event, p *running) bool {
	delete(r.packages, e.Package)
	if e.Action == "skip" {
		return false // it has no tests
	}
	if e.Action == "fail" {
		tests := slices.Sorted(maps.Keys(p.output))
		for _, test := range tests {
			r.excerpt(string(p.output[test]))
		}
		r.failed[e.Package] = slices.DeleteFunc(tests, func(test string) bool { return test == "" })
	}
	verdict := map[string]string{"pass": "ok  ", "fail": "FAIL"}[e.Action]
	remark := ""
	switch {
	case len(r.failed[e.Package]) > 0:
		remark = ": " + strings.Join(r.failed[e.Package], ", ")
	case e.Action == "pass" && p.passed == 0:
		remark = " (no test ran)"
	}
	fmt.Fprintf(r.out, "%s %5.1fs  %s%s\n", verdict, e.Elapsed, e.Package, remark)
	return true
}

// excerpt prints the last lines of a test's output, because nodes log a lot. Of a crash it prints the first lines, which
// have its reason, and then the stacks of the tests.
func (r *report) excerpt(output string) {
	const most = 100
	lines := slices.Collect(strings.Lines(output))
	crash := slices.IndexFunc(lines, func(line string) bool {
		return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")
	})
	end := len(lines)
	if crash >= 0 {
		end = min(end, crash+most/2)
	}
	begin := max(0, end-most)
	if begin > 0 {
		fmt.Fprintf(r.out, "(%d lines)\n", begin)
	}
	fmt.Fprint(r.out, strings.Join(lines[begin:end], ""))
	for stack := range strings.SplitSeq(strings.Join(lines[end:], ""), "\n\n") {
		if strings.Contains(stack, "testing.tRunner") && !strings.Contains(stack, "testing.(*T).Parallel") {
			fmt.Fprintf(r.out, "\n%s\n", stack)
		}
	}
}

// waits lists the running tests.
func (r *report) waits() {
	var at []string
	for name, p := range r.packages {
		at = append(at, fmt.Sprintf("%s %s", name[strings.LastIndexByte(name, '/')+1:], p.at))
	}
	slices.Sort(at)
	if len(at) == 0 {
		at = []string{"what is being built"}
	}
	fmt.Fprintf(r.out, "%5.0fs: waits for %s\n", time.Since(r.began).Seconds(), strings.Join(at, ", "))
}
