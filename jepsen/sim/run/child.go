package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

// childArg makes this executable run one scenario.
const childArg = "one-scenario"

// nodesDir is where the child keeps the nodes' data and the history.
const nodesDir = "nodes"

// resultFile is where the child leaves what became of it.
const resultFile = "result.json"

// try is one run of a scenario.
type try struct {
	seed    uint64
	shape   shape
	keep    []int // nil: all of its faults
	verbose bool
	history bool // is kept if the run fails
}

func (t try) scenario() *sim.Scenario {
	s := t.shape.scenario(t.seed)
	if t.keep != nil {
		s = s.Only(t.keep)
	}
	return s
}

// toSay is how long a scenario that took too much time has to print its stacks.
const toSay = 10 * time.Second

// children runs scenarios, each in a process of its own.
type children struct {
	binary string // this command
	exact  bool   // as built by package exact
	base   string // of the runs' directories
	limit  time.Duration
	counts string // the directory for the counts of statements, or empty
}

// run runs the scenario in a child process. What became of that, if it did not come to
// its end, is a failure of the scenario.
func (c children) run(ctx context.Context, t try) (*sim.Result, error) {
	dir, err := os.MkdirTemp(c.base, "seed-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	keep := ""
	if t.keep != nil {
		keep = list(t.keep)
	}
	limited, cancel := context.WithTimeout(ctx, c.limit)
	defer cancel()
	cmd := exec.CommandContext(limited, c.binary, childArg,
		strconv.FormatUint(t.seed, 10), keep, strconv.FormatBool(t.verbose), string(must.Get(json.Marshal(t.shape))))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // it says where it was
	cmd.WaitDelay = toSay
	cmd.Dir = dir // whose name is another one each time, and is in no message
	cmd.Env = c.environment()
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if t.verbose {
		cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	}
	ended := cmd.Run()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if reportsRace(said.Bytes()) { // even if the child has written a result without failures
		return &sim.Result{Failures: []string{"the race detector has found a data race:\n" + c.excerpt(t, said.Bytes())}}, nil
	}
	data, err := os.ReadFile(filepath.Join(dir, resultFile))
	if errors.Is(err, os.ErrNotExist) {
		cause := "the process ended"
		if limited.Err() != nil {
			cause = fmt.Sprintf("the run took longer than its --limit of %s", c.limit)
		}
		return &sim.Result{Failures: []string{fmt.Sprintf("%s: %v\n%s", cause, ended, c.excerpt(t, said.Bytes()))}}, nil
	}
	r := &sim.Result{}
	if err := errors.Join(err, json.Unmarshal(data, r)); err != nil {
		return nil, err
	}
	r.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if len(r.Failures) > 0 && t.history && t.scenario().Mix == nil {
		r.Diary = append(r.Diary, c.keepHistory(t, dir))
	}
	return r, nil
}

// keepHistory keeps what the clients of a failed run saw, and says where.
func (c children) keepHistory(t try, dir string) string {
	data, err := os.ReadFile(filepath.Join(dir, nodesDir, checker.HistoryFile))
	if errors.Is(err, os.ErrNotExist) {
		return "there is no history: the cluster did not form"
	}
	path, err2 := keepFile(fmt.Sprintf("seed-%d-*.jsonl", t.seed), data)
	if err := errors.Join(err, err2); err != nil {
		return fmt.Sprintf("the history could not be kept: %v", err)
	}
	return "the history of this run: " + path
}

func keepFile(pattern string, data []byte) (path string, err error) {
	f, err := os.CreateTemp("", pattern)
	if err != nil {
		return "", err
	}
	_, err = f.Write(data)
	return f.Name(), errors.Join(err, f.Close())
}

// environment is that of a child: one thread, and no interruption of goroutines by time,
// so that what the scheduler is free to choose is as little as can be had. Where runs
// are exact, nothing else is in it, and no garbage is collected, after which addresses
// would differ, and with them the order of maps whose keys are pointers.
func (c children) environment() []string {
	fixed := []string{"GOMAXPROCS=1", "GODEBUG=randseednop=0,asyncpreemptoff=1"}
	if c.exact {
		return append(fixed, "GOGC=off", "GOMEMLIMIT=8GiB")
	}
	if c.counts != "" {
		fixed = append(fixed, "GOCOVERDIR="+c.counts)
	}
	return slices.Concat([]string{"GOGC=400", raceOptions}, os.Environ(), fixed)
}

// maxSaid bounds what is shown of what a process said that died.
const maxSaid = 16 << 10

// excerpt is what is shown of what a process said; all of it is kept in a file if that
// is more.
func (c children) excerpt(t try, said []byte) string {
	if len(said) <= maxSaid {
		return string(said)
	}
	shown := said
	if bytes.Contains(said, []byte("SIGQUIT")) {
		shown = append([]byte("It got SIGQUIT at its --limit. "), describeStandstill(said)...)
	}
	shown = shown[:min(len(shown), maxSaid)]
	path, err := keepFile(fmt.Sprintf("seed-%d-*.txt", t.seed), said)
	if err != nil {
		return fmt.Sprintf("%s\n... (the rest could not be kept: %v)", shown, err)
	}
	return fmt.Sprintf("%s\n... (all of it: %s)", shown, path)
}

// child runs one scenario in the working directory, and ends the process. Simulated time
// is to be had in tests only, so this is one.
func child(args []string) (err error) {
	defer must.Catch(&err)
	if len(must.Get(os.ReadDir("."))) > 0 {
		return errors.New(childArg + " writes into the working directory, which must be empty")
	}
	seed := must.Get(strconv.ParseUint(args[0], 10, 64))
	keep := must.Get(numbers(args[1]))
	t := try{seed: seed, keep: keep, verbose: args[2] == "true"}
	must.Do(json.Unmarshal([]byte(args[3]), &t.shape))
	if os.Getenv("GOGC") != "off" { // an exact run must not depend on real time
		go watchForStandstill()
	}
	testing.Init()
	must.Do(flag.CommandLine.Parse(nil))
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "scenario", F: func(tt *testing.T) {
		data, err := json.Marshal(sim.Run(tt, t.scenario(), nodesDir, t.verbose))
		if err := errors.Join(err, os.WriteFile(resultFile, data, 0o600)); err != nil {
			tt.Fatal(err)
		}
	}}}, nil, nil)
	return nil
}
