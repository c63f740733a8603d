package acceptance

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// stepsTimeout bounds all steps together. With the diagnosis of a failure and two minutes for the cleanup, a test ends within ten minutes.
const stepsTimeout = 7*time.Minute + 30*time.Second

// Test is the configuration of one acceptance test.
type Test struct {
	Store *Location
	// Copy is the second location. If it is nil, the steps that need a mirror are skipped.
	Copy *Location
	// Probe makes the requests of a plain `cpnode store check`.
	Probe func(context.Context, objectstore.Store) ProbeResult
	// LoadBytesPerSecond and LoadDuration are the workload of the step "load". A duration of 0 omits that step.
	LoadBytesPerSecond float64
	LoadDuration       time.Duration
	// Progress receives the cost, and then a line for each step.
	Progress io.Writer
	// Program is the command's name in those lines.
	Program string
}

// ProbeResult is what a plain `cpnode store check` has found.
type ProbeResult struct {
	Requests         []RequestReport
	Problem, Warning string
	// WarningCodes has a code for each part of Warning.
	WarningCodes []WarningCode
}

// Outcome is the result of a test. Only its Report is fit for publication.
type Outcome struct {
	Report Report
	// Problem names the step that has failed, and why. It is empty if no step has failed.
	Problem string
	// Logs are the last warnings of the nodes, after a failure.
	Logs []string
	// Warnings include what remains after the cleanup.
	Warnings []string
}

// run is a running Test.
type run struct {
	*Test
	Outcome
	began time.Time
	dir   string // holds all local files, including the children's temporary files

	// The step "start" sets these.
	cluster *cluster
	records *workload
	// current is the store that the cluster runs on, and mirror is its copy.
	current, mirror *clusterStore

	activity activity
}

// Run runs the steps until one fails or ctx ends. When it returns, its processes have exited, and it has tried to delete all
// its objects and files. It returns an error only if it could not begin.
func (t *Test) Run(ctx context.Context) (*Outcome, error) {
	dir, err := os.MkdirTemp("", "cpnode-acceptance-")
	if err != nil {
		return nil, fmt.Errorf("the test needs a writable directory, which TMPDIR can name: %w", err)
	}
	r := &run{Test: t, Report: newReport(t), began: time.Now(), dir: dir}
	r.announce()
	hasPassed := r.runSteps(ctx)
	r.logf("stopping the nodes, and deleting the objects and files of the test")
	r.cleanUp(ctx)
	r.Report.OK = hasPassed && r.Report.CleanedUp
	r.Report.Seconds = secondsSince(r.began)
	return &r.Outcome, nil
}

func (r *run) locations() []*Location {
	if r.Copy == nil {
		return []*Location{r.Store}
	}
	return []*Location{r.Store, r.Copy}
}

func (r *run) logf(format string, args ...any) {
	fmt.Fprintf(r.Progress, "%6.1fs  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func secondsSince(began time.Time) float64 { return math.Round(time.Since(began).Seconds()*10) / 10 }

func (r *run) runSteps(ctx context.Context) (hasPassed bool) {
	deadline := time.Now().Add(stepsTimeout)
	hasPassed = true
	for _, s := range r.steps() {
		report := StepReport{Name: s.name, Result: NotRun}
		switch {
		case s.needsCopy && r.Copy == nil:
			report.Result = Skipped
		case hasPassed:
			report = r.runStep(ctx, s, min(s.timeout, time.Until(deadline)))
			hasPassed = report.Result == Passed
		}
		r.Report.Steps = append(r.Report.Steps, report)
	}
	return hasPassed
}

func (r *run) runStep(ctx context.Context, s step, timeout time.Duration) StepReport {
	r.logf("%s: %s", s.name, s.summary)
	stepCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	err := s.run(stepCtx)
	if err == nil && r.records != nil {
		err = r.verify(stepCtx)
	}
	report := StepReport{Name: s.name, Result: Passed, Seconds: secondsSince(began)}
	switch {
	case ctx.Err() != nil:
		report.Result = Interrupted
	case err != nil && stepCtx.Err() != nil:
		r.recordFailure(ctx, &report, failf(reasonDeadline, "the deadline of %s was exceeded: %w", timeout.Round(time.Second), err))
	case err != nil:
		r.recordFailure(ctx, &report, err)
	case r.records != nil:
		report.Records = r.records.count()
		report.Rows = r.records.tableRows()
	}
	return report
}

func (r *run) recordFailure(ctx context.Context, report *StepReport, err error) {
	report.Result = Failed
	report.Activity = r.activity
	report.Reason = reasonOf(err)
	r.Problem = fmt.Sprintf("step %s failed while %s: %v", report.Name, r.activity, err)
	if r.cluster != nil {
		r.Logs = r.cluster.lastWarnings()
	}
	if report.Reason == reasonStoreUnfit {
		report.StoreCause = objectstore.CauseOf(err)
		return
	}
	var storeProblem string
	if report.StoreCause, storeProblem = r.diagnoseStores(ctx); storeProblem != "" {
		r.Problem += "\n" + storeProblem
	}
}

// cleanUp kills the nodes first, so that no upload follows the last listing.
func (r *run) cleanUp(ctx context.Context) {
	if r.cluster != nil {
		r.cluster.close()
	}
	locations := r.locations()
	remains := make([]string, len(locations))
	var cleaning sync.WaitGroup
	for i, l := range locations {
		cleaning.Go(func() { remains[i] = l.cleanUp(ctx) })
	}
	if err := os.RemoveAll(r.dir); err != nil {
		r.Warn(FilesLeft, fmt.Sprintf("%v; delete the directory %s", err, r.dir))
	} else {
		r.Report.CleanedUp = true
	}
	cleaning.Wait()
	for i, l := range locations {
		r.Report.CleanedUp = r.Report.CleanedUp && remains[i] == ""
		r.warnAbout(l, remains[i], ObjectsLeft)
		r.warnAbout(l, l.versionsNotice(), KeepsVersions)
	}
}
