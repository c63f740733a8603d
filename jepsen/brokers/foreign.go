package brokers

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// foreign is a client in another language, which says what it does on its standard output. A line is
//
//	begin ID TIME OPERATION PARTITION REQUEST
//	ok ID TIME RESPONSE
//	unknown ID TIME WHY
//	failed WHY
//
// with times in nanoseconds of the wall clock, and operations, requests and responses of
// history.GroupKafka. It is told what to do on its standard input, and ends with that.
type foreign struct {
	name    string
	number  int // in the history
	run     *running
	ahead   int64 // of the wall clock before the history's
	process *exec.Cmd
	input   io.WriteCloser
	over    chan struct{}
	killed  atomic.Bool

	mu       sync.Mutex
	underWay map[string]*history.Record // by ID
	next     map[string]int64           // offsets up to which it has read, by partition
	changes  int                        // how often it was given a partition, or let go of one
}

// startForeign starts a client, whose standard error goes to a file of its own.
func (r *running) startForeign(name string, command *exec.Cmd) *foreign {
	f := &foreign{name: name, number: r.clients.Number(), run: r, ahead: time.Now().UnixNano() - r.recorder.Now(), process: command,
		over: make(chan struct{}), underWay: map[string]*history.Record{}, next: map[string]int64{}}
	errors := must.Get(os.OpenFile(r.Path(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer errors.Close() //nolint:errcheck // the process has its own
	command.Stderr = errors
	f.input = must.Get(command.StdinPipe())
	output := must.Get(command.StdoutPipe())
	err := command.Start()
	must.Hold(err == nil, "%s: %w", name, err)
	go f.listen(output)
	r.foreigners = append(r.foreigners, f)
	return f
}

// longestLine is enough for a poll of 500 records.
const longestLine = 1 << 20

func (f *foreign) listen(output io.Reader) {
	defer close(f.over)
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, longestLine)
	for lines.Scan() {
		if err := f.hear(lines.Text()); err != nil {
			f.run.clients.Failed(f.name, fmt.Sprintf("%v: %.200s", err, lines.Text()))
		}
	}
	if err := lines.Err(); err != nil {
		f.run.clients.Failed(f.name, err.Error())
	}
	if err := f.process.Wait(); err != nil && !f.killed.Load() {
		f.run.clients.Failed(f.name, err.Error())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, r := range f.underWay {
		if r.Op == history.KafkaOwn { // whoever has ended owns nothing
			f.end(id, history.OK, f.run.recorder.Now(), "{}")
		} else {
			f.end(id, history.Unknown, f.run.recorder.Now(), "the client has ended")
		}
	}
}

func (f *foreign) hear(line string) error {
	word, rest, _ := strings.Cut(line, " ")
	if word == "failed" {
		f.run.clients.Failed(f.name, rest)
		return nil
	}
	var id string
	var at int64
	if _, err := fmt.Sscan(rest, &id, &at); err != nil {
		return err
	}
	said := strings.SplitN(rest, " ", 3)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch begun := f.underWay[id] != nil; {
	case len(said) == 3 && word == "begin" && !begun:
		return f.begin(id, at-f.ahead, said[2])
	case len(said) == 3 && word == "ok" && begun:
		f.end(id, history.OK, at-f.ahead, said[2])
	case len(said) == 3 && word == "unknown" && begun:
		f.end(id, history.Unknown, at-f.ahead, said[2])
	default:
		return fmt.Errorf("not a line that is understood here")
	}
	return nil
}

// begin needs mu, as end does.
func (f *foreign) begin(id string, at int64, said string) error {
	what := strings.SplitN(said, " ", 3)
	if len(what) != 3 {
		return fmt.Errorf("an operation without a partition or a request")
	}
	f.underWay[id] = &history.Record{
		Group: history.GroupKafka, Client: f.number, Op: what[0], Logs: []string{what[1]}, Invoke: at, Request: json.RawMessage(what[2]),
	}
	if what[0] == history.KafkaOwn {
		f.changes++
	}
	return nil
}

func (f *foreign) end(id string, outcome history.Outcome, at int64, said string) {
	r := f.underWay[id]
	delete(f.underWay, id)
	r.Outcome, r.Return, r.Message = outcome, at, said
	if outcome == history.OK {
		r.Message, r.Response = "", json.RawMessage(said)
	}
	switch r.Op {
	case history.KafkaOwn:
		f.changes++
	case history.KafkaPoll:
		var polled history.Polled
		if err := json.Unmarshal(r.Response, &polled); err == nil && len(polled.Records) > 0 {
			f.next[r.Logs[0]] = polled.Records[len(polled.Records)-1].Offset + 1
		}
	}
	f.run.recorder.Add(r)
}

// Turn implements writer.
func (f *foreign) Turn(topic string) {
	if _, err := fmt.Fprintln(f.input, topic); err != nil {
		f.run.clients.Failed(f.name, err.Error())
	}
}

// Flush implements writer.
func (f *foreign) Flush(ctx context.Context) error {
	return localcluster.Eventually(ctx, "an answer to all that "+f.name+" has sent", func() (bool, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.underWay) == 0, nil
	})
}

// Stop implements writer: the client ends by itself.
func (f *foreign) Stop(ctx context.Context) error {
	if err := f.input.Close(); err != nil {
		return err
	}
	select {
	case <-f.over:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s does not end: %w", f.name, context.Cause(ctx))
	}
}

// kill leaves no process behind.
func (f *foreign) kill() {
	f.killed.Store(true)
	_ = f.process.Process.Kill() // it may have ended
	<-f.over
}

// moved is how often the client was given a partition, or let go of one.
func (f *foreign) moved() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changes
}

// owns is how many partitions the client has.
func (f *foreign) owns() (owned int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.underWay {
		if r.Op == history.KafkaOwn {
			owned++
		}
	}
	return owned
}

// readUpTo is the offset that it reads next.
func (f *foreign) readUpTo(topic string, partition int32) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.next[history.KafkaLog(topic, partition)]
}
