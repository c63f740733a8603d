package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/ops"
)

const second = int64(time.Second)

// answered is 200 calls, one each 100 ms, of which each takes 10 ms.
func answered() (records []*history.Record) {
	for i := range int64(200) {
		records = append(records, calls("get-log-info", i*second/10, second/100))
	}
	return records
}

func calls(op string, at, took int64) *history.Record {
	return &history.Record{Group: history.GroupCallers, Op: op, Invoke: at, Return: at + took,
		Outcome: history.OK, Request: encode(struct{}{}), Response: encode(struct{}{})}
}

func fenced200(at int64, node string) *history.Record {
	r := calls(history.BrokerFenced, at, 0)
	r.Response = encode(ops.WatchedBroker{BrokerID: 200, NodeID: node, Endpoints: []string{}})
	return r
}

func fail(records []*history.Record, from, to int) {
	for _, r := range records[from:to] {
		outcome(r, history.Refused, ops.NoLeader)
	}
}

// What callers may see while a leader stands still, and what they may not.
func TestCallers(t *testing.T) {
	frozen := nemesis.Fault{Kind: "frozen leader", Whole: true, Away: []string{"a"}, Begin: second, End: 19 * second, Ready: 20 * second}
	for name, test := range map[string]struct {
		change func([]*history.Record) []*history.Record
		fault  func(*nemesis.Fault)
		want   string // check; empty: none
	}{
		"all is well":             {change: func(r []*history.Record) []*history.Record { return r }},
		"nobody in the first 3 s": {change: func(r []*history.Record) []*history.Record { fail(r, 10, 40); return r }},
		"one of a hundred later":  {change: func(r []*history.Record) []*history.Record { fail(r, 50, 51); return r }},
		"two of a hundred later":  {change: func(r []*history.Record) []*history.Record { fail(r, 50, 54); return r }, want: CheckServed},
		"a fault that takes them all": {
			change: func(r []*history.Record) []*history.Record { fail(r, 10, 200); return r },
			fault:  func(f *nemesis.Fault) { f.Whole = false },
		},
		"a machine that is held up": {change: func(r []*history.Record) []*history.Record {
			fail(r, 50, 70)
			return append(r, calls(history.HeldUp, 5*second, second))
		}},
		"a call that ends late": {
			change: func(r []*history.Record) []*history.Record { return append(r, calls("commit-file", 0, 4*second)) }, want: CheckInTime,
		},
		"a live broker is fenced": {
			change: func(r []*history.Record) []*history.Record { return append(r, fenced200(9*second, "b")) }, want: CheckSessions,
		},
		"a program's is fenced": {
			change: func(r []*history.Record) []*history.Record { return append(r, fenced200(9*second, "")) }, want: CheckSessions,
		},
		"the frozen node's is fenced": {change: func(r []*history.Record) []*history.Record { return append(r, fenced200(9*second, "a")) }},
	} {
		t.Run(name, func(t *testing.T) {
			fault, v := frozen, &Verdict{}
			if test.fault != nil {
				test.fault(&fault)
			}
			require.NoError(t, checkCallers(v, test.change(answered()), []nemesis.Fault{fault}))
			if test.want == "" {
				require.True(t, v.OK(), v)
				return
			}
			require.Len(t, v.Violations, 1)
			require.Equal(t, test.want, v.Violations[0].Check)
		})
	}
}

// A machine that never runs anybody says nothing about who is served.
func TestCallersOfABusyMachine(t *testing.T) {
	v := &Verdict{}
	fault := nemesis.Fault{Kind: "frozen leader", Whole: true, Begin: second, Ready: 20 * second}
	require.NoError(t, checkCallers(v, append(answered(), calls(history.HeldUp, 0, 30*second)), []nemesis.Fault{fault}))
	require.Empty(t, v.Violations)
	require.Len(t, v.Unknown, 1)
}

// Who fails and asks again has waited since it first asked.
func TestWaits(t *testing.T) {
	records := answered()
	fail(records, 20, 25)
	kill := nemesis.Fault{Kind: "kill leader", Begin: 2 * second, Ready: 3 * second}
	all := waits(records, []nemesis.Fault{{Kind: "earlier", Begin: 0, Ready: second}, kill})
	require.Equal(t, map[string]map[string]time.Duration{
		"earlier":     {"get-log-info": 10 * time.Millisecond},
		"kill leader": {"get-log-info": 510 * time.Millisecond},
	}, all)
}
