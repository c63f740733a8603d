package ops

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/store"
)

// Request is the input of an operation. The struct tags of its fields declare their JSON names, defaults and bounds, which the
// wire codec enforces while it decodes the request.
type Request interface {
	// Validate checks the rules that struct tags cannot express. It does not read the state. Its errors are of type *Error.
	Validate(Limits) error
}

// Query is a request that only reads the state.
type Query interface {
	Request
	// Query computes the response from one consistent snapshot of the state. An *Error rejects the request. Any other error means
	// that the state is damaged.
	Query(*store.ReadTx, Limits) (any, error)
}

// Write is a request that may change the state.
type Write interface {
	Request
	// Begin returns the Steps that execute the request. It copies the settings that the operation needs into the commands, so
	// that all nodes apply them with the same values.
	Begin(Settings) Steps
}

// Steps is the state machine that turns one write request into log entries, and their results into a response. Long work is split
// into several bounded entries, so that the commits of producers can run between them.
//
// [Run] drives it on the leader, from one goroutine:
//
//   - Next reads the state and returns a command. If it returns nil, the response is complete.
//   - The command is appended to the Raft log and applied on every node.
//   - Took receives the command's result. If it returns false, Run continues with Next.
//   - Answer returns the response.
//
// Other entries may be applied between Next and the command. What Next has read is therefore only a hint, and Command.Apply must
// check all conditions again.
type Steps interface {
	// Next returns the next command to propose. It returns nil if the remaining work would not change the state; the response is
	// then complete. nowMs is the later of the proposer's clock and the state's clock. An *Error rejects the request.
	Next(tx *store.ReadTx, nowMs int64) (Command, error)
	// Took records the result of applying the latest command (the steps "take" the result; it is not a duration), and reports
	// whether the response is now complete.
	Took(result any) (done bool)
	// Answer returns the response to the request. It may be called only after Next has returned nil or Took has returned true.
	Answer() any
}

// continuer is implemented by Steps that can derive their next command from the previous result, without reading the state.
//
// This is an optimization. Before a write reads the state, all acknowledged entries must be visible to readers. If the state machine
// keeps its write transaction open, as it does only when raftnode's StateSync is "always", that forces it to commit. A long purge or
// prune would otherwise cause that once for every entry.
type continuer interface {
	// nextWithoutRead returns the next command, or nil if Next must read the state to find it. Run calls it only after Took has
	// returned false.
	nextWithoutRead() Command
}

// proposerClockUser is implemented by Steps that need the proposer's own clock, even if that is behind the state's clock.
type proposerClockUser interface {
	// setProposerClock receives the proposer's clock, in Unix ms, before each call of Next.
	setProposerClock(ms int64)
}

// Reader calls fn with a read transaction on the current state, and returns fn's error.
type Reader func(fn func(*store.ReadTx) error) error

// Command is the payload of one Raft log entry.
type Command interface {
	// Op returns the name of the operation, under which the command is encoded.
	Op() string
	// Apply executes the command at the time nowMs, and returns the result for Steps.Took. The result is an *Error if the command
	// is rejected, in which case nothing was changed. A non-nil error stops the node.
	//
	// Every node runs Apply, so it must be deterministic: it may depend only on tx, nowMs and the fields of the command.
	Apply(tx *store.WriteTx, nowMs int64) (any, error)
	// fields returns pointers to the command's fields, in the order in which they are encoded. That order is part of the log format.
	fields() []any
}

// Operation describes one registered operation. An internal operation, which only nodes propose, has no NewRequest and no NewResponse.
type Operation struct {
	Name        string
	Summary     string
	NewRequest  func() Request
	NewResponse func() any
	// NewCommand is nil for reads.
	NewCommand func() Command
	// FeatureLevel is the lowest feature level of the cluster at which the operation may be logged.
	FeatureLevel uint64
	// RunsWhenFull means that a node whose disk is almost full still accepts the operation. Such an operation frees space,
	// rewrites rows of the same size that are needed to serve clients, or is internal to the cluster.
	RunsWhenFull bool
	// Background marks maintenance for which no client waits. Its entries yield to other writes.
	Background bool
	// SealsLogs raises the size limit of the operation's entries to Limits.SealEntryBytes.
	SealsLogs bool

	policy         policy.Policy
	changesObjects bool // a read-only cluster rejects it
}

// Policy returns the operation's permission, and whether it is audited and may be retried. It is for package api: its type is internal.
func (o *Operation) Policy() policy.Policy { return o.policy }

// EntryBytes returns the maximum size of an encoded log entry of the operation.
func (o *Operation) EntryBytes(lim Limits) int {
	if o.SealsLogs {
		return lim.SealEntryBytes
	}
	return lim.EntryBytes
}

// IsWrite reports whether the operation may change the state.
func (o *Operation) IsWrite() bool { return o.NewCommand != nil }

// IsInternal reports whether only nodes propose the operation.
func (o *Operation) IsInternal() bool { return o.NewRequest == nil }

// registry holds all operations by name. It is filled during package initialization and only read afterwards, so it needs no lock.
var registry = map[string]*Operation{}

// commandNames maps the Go type of each command to the name of its operation. Generic commands find their name here.
var commandNames = map[reflect.Type]string{}

// register adds an operation to the registry. It panics on a duplicate or incomplete declaration, so that the mistake shows when
// the program starts.
func register(op Operation) *Operation {
	if _, dup := registry[op.Name]; dup {
		panic(fmt.Sprintf("operation %s is registered twice", op.Name))
	}
	if op.FeatureLevel == 0 || (!op.IsInternal() && !op.policy.IsComplete()) {
		panic(fmt.Sprintf("operation %s lacks its feature level or a part of its policy", op.Name))
	}
	if op.IsWrite() {
		commandNames[reflect.TypeOf(op.NewCommand())] = op.Name
	}
	registry[op.Name] = &op
	return &op
}

// Lookup returns the operation with the given name, which may be an internal one.
func Lookup(name string) (*Operation, bool) {
	op, ok := registry[name]
	return op, ok
}

// All returns the operations that clients can call, ordered by name.
func All() []*Operation {
	all := make([]*Operation, 0, len(registry))
	for _, name := range slices.Sorted(maps.Keys(registry)) {
		if op := registry[name]; !op.IsInternal() {
			all = append(all, op)
		}
	}
	return all
}
