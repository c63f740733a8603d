package ops

import (
	"reflect"

	"github.com/cpnode/cpnode/store"
)

// Most writes log exactly what the client sent. They need no command type of their own: the request, or each of its items, has a
// decide method, and the generic commands in this file do the rest.

// decider is a pointer to a request, or to one item of a request, that can compute its own decision. A is the type of its result.
type decider[R, A any] interface {
	*R
	decide(tx *store.ReadTx, nowMs int64) (decision[A], error)
}

// requestCommand is the command of a write whose whole request is one decision.
type requestCommand[R, A any, P decider[R, A]] struct{ request R }

// stepsForRequest returns the Steps that log the whole request as one entry, or log nothing if it would not change the state.
func stepsForRequest[R, A any, P decider[R, A]](request P) *singleEntrySteps[A] {
	return &singleEntrySteps[A]{command: &requestCommand[R, A, P]{*request}}
}

func (c *requestCommand[R, A, P]) Op() string { return commandNames[reflect.TypeOf(c)] }

func (c *requestCommand[R, A, P]) fields() []any { return membersOf(&c.request) }

// Apply decides on the request and writes the outcome.
func (c *requestCommand[R, A, P]) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide delegates to the request.
func (c *requestCommand[R, A, P]) decide(tx *store.ReadTx, nowMs int64) (decision[A], error) {
	return P(&c.request).decide(tx, nowMs)
}

// withoutSecrets returns a copy of the command without the request's secrets, or nil if it has none: see WithoutSecrets.
func (c *requestCommand[R, A, P]) withoutSecrets() any {
	if request, hidden := WithoutSecrets(&c.request); hidden {
		return &requestCommand[R, A, P]{*request}
	}
	return nil
}

// itemsCommand is the command for several items of a request that share one entry. Each item is decided separately.
type itemsCommand[R, A any, P decider[R, A]] struct{ items []R }

// stepsForItems returns the Steps that pack items into entries. An entry takes items until the sum of their weights reaches the
// budget. respond builds the response from the results of all items.
func stepsForItems[R, A any, P decider[R, A]](items []R, budget int64, weigh func(*R) int64, respond func([]A) any) Steps {
	return &sharedEntrySteps[R, A]{
		items: items, budget: budget, weigh: weigh, respond: respond,
		decide:  new(itemsCommand[R, A, P]).decide,
		command: func(items []R) Command { return &itemsCommand[R, A, P]{items} },
	}
}

func (c *itemsCommand[R, A, P]) Op() string { return commandNames[reflect.TypeOf(c)] }

func (c *itemsCommand[R, A, P]) fields() []any { return []any{&c.items} }

// Apply decides and writes the items in order.
func (c *itemsCommand[R, A, P]) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyItems(tx, c.items, nowMs, c.decide)
}

// decide delegates to the item.
func (*itemsCommand[R, A, P]) decide(tx *store.ReadTx, item *R, nowMs int64) (decision[A], error) {
	return P(item).decide(tx, nowMs)
}
