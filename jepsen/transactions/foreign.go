package transactions

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// startForeign starts the copiers in other languages that are installed.
func (r *round) startForeign(ctx context.Context) {
	args := func(id string) []string {
		return []string{strings.Join(r.bootstrap, ","), id, r.name, r.source.name, r.sink.name, fmt.Sprint(r.sink.partitions)}
	}
	if r.runtimes.HasJava() {
		r.startProcess(ctx, "java", func() *exec.Cmd { return r.runtimes.Java("Copier", args("java")...) })
	}
	if r.runtimes.HasLibrdkafka() {
		r.startProcess(ctx, "librdkafka", func() *exec.Cmd { return r.runtimes.Librdkafka("copier.py", args("librdkafka")...) })
	}
}

// startProcess starts a copier, and again whenever it exits.
func (r *round) startProcess(ctx context.Context, id string, command func() *exec.Cmd) {
	log := r.openLog(id)
	ctx, cancel := context.WithCancel(ctx)
	var current atomic.Pointer[os.Process]
	var running sync.WaitGroup
	running.Go(func() {
		defer log.Close() //nolint:errcheck // only for debugging
		for sleep.For(ctx, openFor) == nil {
			err := must.Try(func() { r.runProcess(ctx, id, command(), log, &current) })
			if ctx.Err() == nil {
				fmt.Fprintln(log, "exited:", err)
				r.count(id + exits)
			}
		}
	})
	freeze := func() (thaw func()) {
		process := current.Load()
		_ = process.Signal(syscall.SIGSTOP) // it may just have exited
		return func() { _ = process.Signal(syscall.SIGCONT) }
	}
	r.copiers = append(r.copiers, copier{id, freeze, func() { cancel(); running.Wait() }})
}

func (r *round) runProcess(ctx context.Context, id string, command *exec.Cmd, log *os.File, current *atomic.Pointer[os.Process]) {
	command.Stderr, command.SysProcAttr = log, localcluster.DiesWithUs()
	lines := bufio.NewScanner(must.Get(command.StdoutPipe()))
	must.Do(command.Start())
	current.Store(command.Process)
	defer context.AfterFunc(ctx, func() { _ = command.Process.Kill() })()
	for lines.Scan() {
		if err := r.hear(id, lines.Text()); err != nil {
			fmt.Fprintf(log, "%q: %v\n", lines.Text(), err)
		}
	}
	must.Do(command.Wait())
}

// hear records a line of a copier's standard output, whose times are those of a history:
//
//	committing TXN RECORDS SINCE AT
//	committed TXN AT
//	aborted
//	failed
func (r *round) hear(id, line string) (err error) {
	c := verify.Commit{ID: id, Group: r.name}
	switch word, rest, _ := strings.Cut(line, " "); word {
	case "committing":
		if _, err = fmt.Sscan(rest, &c.Txn, &c.Records, &c.Since, &c.At); err == nil {
			r.committing(c)
		}
	case "committed":
		if _, err = fmt.Sscan(rest, &c.Txn, &c.At); err == nil {
			r.committed(c.Txn, c.At)
			r.count(id + commits)
		}
	case "aborted":
		r.count(id + aborts)
	case "failed":
		r.count(id + failures)
	default:
		err = fmt.Errorf("unknown word %q", word)
	}
	return err
}
