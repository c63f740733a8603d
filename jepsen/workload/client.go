package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
)

// client has one operation under way at a time.
type client struct {
	load   *Workload
	id     int
	random *rand.Rand
	group  string // of its operations in the history
	// insists: send repeats each request until it is answered. All of them may be repeated.
	insists bool

	strayCreate time.Time // when a request that makes a topic last had no answer
}

// running says whether the client is to begin another operation, after a pause.
func (c *client) running(ctx context.Context) bool {
	return c.wait(ctx, time.Duration(c.random.Int64N(int64(2*c.load.pause())+1)))
}

// rests is running for a client of a group, whose operations nobody counts.
func (c *client) rests(ctx context.Context) bool {
	return c.wait(ctx, time.Duration(c.random.Int64N(int64(2*c.load.config.Pause))))
}

// wait waits; false when the run ends.
func (c *client) wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-c.load.stop:
		return false
	case <-ctx.Done():
		return false
	}
}

func (c *client) chance(p float64) bool { return c.random.Float64() < p }

// begin is the begin of an operation, after any rest; end is called when it has ended.
func (c *client) begin(ctx context.Context, timeout time.Duration) (_ context.Context, end func()) {
	c.load.working.RLock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return ctx, func() {
		cancel()
		c.load.working.RUnlock()
	}
}

func (c *client) anyNode() target {
	nodes := c.load.targets()
	return nodes[c.random.IntN(len(nodes))]
}

// partitions are n different ones of those in use.
func (c *client) partitions(n int) []int32 {
	first, all := c.load.hot(), int32(len(c.load.seen))
	var chosen []int32
	for _, i := range c.random.Perm(hotLogs)[:n] {
		chosen = append(chosen, (first+int32(i))%all)
	}
	return chosen
}

// method is an operation of the control plane.
type method[Q, A any] func(api.ControlPlane, context.Context, *Q, ...api.Option) (*A, error)

// names are those of operations, by the types of their requests.
var names = func() map[reflect.Type]string {
	all := map[reflect.Type]string{}
	for _, o := range ops.All() {
		all[reflect.TypeOf(o.NewRequest())] = o.Name
	}
	return all
}()

// ask sends one request to one node once, and records it. The answer is nil unless
// the outcome is ok. What r says of partitions and read options is kept.
func ask[Q, A any](ctx context.Context, c *client, node target, r *history.Record, m method[Q, A], request *Q) *A {
	var info api.Info
	options := []api.Option{api.Observe(&info)}
	if r.Stale {
		options = append(options, api.Stale(), api.MinIndex(r.MinIndex))
	}
	r.Group, r.Client, r.Op, r.Node = c.group, c.id, names[reflect.TypeOf(request)], node.ID
	r.Request = history.Encode(request)
	r.Invoke = c.load.recorder.Now()
	var answer *A
	err := node.call(func(p api.ControlPlane) (err error) {
		answer, err = m(p, ctx, request, options...)
		return err
	})
	if c.group != history.GroupCallers && codeOf(err) == "" && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		r.Outcome = history.Refused // a busy machine let the time pass before anything was sent
		return nil
	}
	r.Return = c.load.recorder.Now()
	r.Index, r.AppliedIndex = info.Index, info.AppliedIndex
	if r.Outcome = outcomeOf(r.Op, err); r.Outcome == history.OK {
		r.Response = history.Encode(answer)
	} else {
		answer = nil
		r.Error, r.Message = codeOf(err), err.Error()
	}
	c.load.recorder.Add(r)
	return answer
}

const (
	// retryPause is how long a client waits before it asks the next node.
	retryPause = 50 * time.Millisecond
	// giveUp is how long a client insists: no fault takes so long.
	giveUp = 10 * time.Minute
)

// send sends a request to some node. A client that insists goes on to one after the other until
// it is answered, or refused for a reason that stays; nil is what it has without an answer.
func send[Q, A any](ctx context.Context, c *client, m method[Q, A], q *Q) *A {
	for begin := time.Now(); ctx.Err() == nil; _ = sleep.For(ctx, retryPause) {
		r := &history.Record{}
		asking, end := c.begin(ctx, writeTimeout)
		answer := ask(asking, c, c.anyNode(), r, m, q)
		end()
		if r.Outcome == history.Unknown && r.Op == "create-topics" {
			c.strayCreate = time.Now()
		}
		if !c.insists || r.Outcome == history.OK || !passing[r.Error] {
			return answer
		}
		if time.Since(begin) > giveUp {
			c.fail("%s was not answered for %s: %s", r.Op, giveUp, r.Message)
			break
		}
	}
	return nil
}

// strayFor is longer than any fault holds a request back.
const strayFor = 30 * time.Second

// mayDelete is false while a request that makes a topic may lie at a frozen node: it would make a deleted one again.
func (c *client) mayDelete() bool { return time.Since(c.strayCreate) > strayFor }

// passing are errors after which a request is repeated.
var passing = map[ops.Code]bool{
	"": true, ops.NoLeader: true, ops.ShuttingDown: true, ops.OutcomeUnknown: true, ops.NotCaughtUp: true,
	ops.Overloaded: true, ops.StorageFull: true, ops.NodeCorrupt: true, ops.Internal: true,
}

// fail writes down what must not happen to a client.
func (c *client) fail(format string, args ...any) {
	now := c.load.recorder.Now()
	c.load.recorder.Add(&history.Record{
		Group: c.group, Client: c.id, Op: history.Failed, Invoke: now, Return: now, Outcome: history.Unknown,
		Message: fmt.Sprintf(format, args...), Request: history.Encode(&history.Client{Name: fmt.Sprintf("client %d", c.id)}),
	})
}

// outcomeOf is what an error says about the effect, which reads have none of. That of
// an error without a code of the contract is unknown.
func outcomeOf(name string, err error) history.Outcome {
	op, _ := ops.Lookup(name)
	switch code := codeOf(err); {
	case err == nil:
		return history.OK
	case op.IsWrite() && (code == "" || code == ops.OutcomeUnknown || code == ops.Internal):
		return history.Unknown
	default:
		return history.Refused
	}
}

func codeOf(err error) ops.Code {
	if e, ok := errors.AsType[*ops.Error](err); ok {
		return e.Code
	}
	return ""
}

// logsOf names partitions as a history does.
func logsOf(partitions ...int32) []string {
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = history.Log(topic, p)
	}
	return names
}
