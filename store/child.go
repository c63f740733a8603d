package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// childArg is the first argument of a child process.
//
// A corrupt file can make bbolt panic in its own goroutines, overflow the stack or loop for ever, and a caller cannot
// recover from any of these. A file that may be corrupt is therefore read by a task in a child process, which is the
// same executable started with this argument.
const childArg = "cpnode-child-task"

var (
	// errNoChild means that this executable does not call ChildMain, so starting it again would run a second instance
	// of the program instead of the task.
	errNoChild = errors.New("no child process: main does not call store.ChildMain, and no other command is set")
	// ErrChildDied means that the child process crashed, was killed or timed out.
	ErrChildDied = errors.New("child process died")
)

// ChildTask is work for a child process. Its result is encoded as JSON; its
// error reaches the parent as text.
type ChildTask func(args []string) (result any, err error)

var (
	childTasks  = map[string]ChildTask{"check": checkTask}
	childCalled atomic.Bool // ChildMain was called: this executable can be a child
)

// RegisterChildTask adds a task under a name; a name given twice panics. It must
// be called before ChildMain, as from an init function.
func RegisterChildTask(name string, task ChildTask) {
	if childTasks[name] != nil {
		panic("store: child task registered twice: " + name)
	}
	childTasks[name] = task
}

// childResponse is the JSON that a child process writes to its standard output.
type childResponse struct {
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// maxChildStack bounds the memory that an endless recursion uses before it crashes the child.
const maxChildStack = 64 << 20

// ChildMain runs the requested task and exits if this process was started as a child. Otherwise it returns immediately.
// A program's main function must call it before anything else.
func ChildMain() {
	if len(os.Args) < 3 || os.Args[1] != childArg {
		childCalled.Store(true)
		return
	}
	debug.SetMaxStack(maxChildStack)
	var answer childResponse
	task, ok := childTasks[os.Args[2]]
	if !ok {
		task = func([]string) (any, error) { return nil, fmt.Errorf("unknown child task %q", os.Args[2]) }
	}
	result, err := task(os.Args[3:])
	if err == nil {
		answer.Result, err = json.Marshal(result)
	}
	if err != nil {
		answer.Error = err.Error()
	}
	if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

// Child starts child processes. The zero value starts this executable; Command
// names another one whose main calls ChildMain.
type Child struct {
	Command string
}

// childOutputWait bounds the reading of a child's output after it has exited. It must outlast a stall of this process.
const childOutputWait = 30 * time.Second

// Run runs a registered task in a child process for at most limit, and returns its result as JSON. An error of the task
// keeps only its text. If the child crashed or timed out, the error wraps ErrChildDied; after a crash it includes the
// start of the child's standard error.
func (c Child) Run(ctx context.Context, limit time.Duration, task string, args ...string) (json.RawMessage, error) {
	command := c.Command
	if command == "" {
		if !childCalled.Load() {
			return nil, errNoChild
		}
		var err error
		if command, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var stdout bytes.Buffer
	var stderr headBuffer
	cmd := exec.CommandContext(limited, command, append([]string{childArg, task}, args...)...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = childOutputWait
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		return nil, fmt.Errorf("%w: not done after %s", ErrChildDied, limit)
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
		return nil, err
	case errors.Is(err, exec.ErrWaitDelay): // the child succeeded, so this says nothing about the file
		return nil, fmt.Errorf("reading the response of the child process: %w", err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w: %s", ErrChildDied, err, stderr.b)
	}
	var answer childResponse
	if err := json.Unmarshal(stdout.Bytes(), &answer); err != nil {
		return nil, fmt.Errorf("%w: its response does not decode: %w", ErrChildDied, err)
	}
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}
	return answer.Result, nil
}

// headBuffer is an io.Writer that keeps only the first maxHead bytes, since a crash prints its reason first.
type headBuffer struct{ b []byte }

const maxHead = 1 << 10

func (h *headBuffer) Write(p []byte) (int, error) {
	h.b = append(h.b, p[:min(len(p), maxHead-len(h.b))]...)
	return len(p), nil
}

// A task's time limit is checkTimeBase plus the time to read the file from a slow disk.
const (
	checkTimeBase       = 30 * time.Second
	checkBytesPerSecond = 2 << 20
)

// Check runs the function Check in a child process. If the child dies, the file counts as corrupt, and the report says
// why.
func (c Child) Check(ctx context.Context, path string) (r Report, err error) {
	if err = c.runOnFile(ctx, &r, "check", path); errors.Is(err, ErrChildDied) {
		return Report{Problems: []string{err.Error()}}, nil
	}
	return r, err
}

// runOnFile runs a task that reads the whole file at path, with a time limit based on its size, and decodes the task's
// result.
func (c Child) runOnFile(ctx context.Context, into any, task, path string, more ...string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	limit := checkTimeBase + time.Duration(info.Size()/checkBytesPerSecond)*time.Second
	result, err := c.Run(ctx, limit, task, append([]string{path}, more...)...)
	if err != nil {
		return err
	}
	return json.Unmarshal(result, into)
}

// CheckInChild runs Check in a child process of this executable.
func CheckInChild(ctx context.Context, path string) (Report, error) { return Child{}.Check(ctx, path) }

func checkTask(args []string) (any, error) {
	if len(args) != 1 {
		return nil, errors.New("check takes one path")
	}
	return Check(args[0])
}
