package ops

import (
	"reflect"

	"github.com/cpnode/cpnode/store"
)

// Most writes log nothing but what was asked. They have no command of their own, only a decide.

// decider is a request, or an item of one, that says itself what it comes to.
type decider[R, A any] interface {
	*R
	decide(tx *store.ReadTx, nowMs int64) (change[A], error)
}

// wholeCommand is the command of a request that is one change.
type wholeCommand[R, A any, P decider[R, A]] struct{ request R }

// logWhole is the Steps of such a request.
func logWhole[R, A any, P decider[R, A]](request P) *once[A] {
	return &once[A]{command: &wholeCommand[R, A, P]{*request}}
}

func (c *wholeCommand[R, A, P]) Op() string { return commandNames[reflect.TypeOf(c)] }

func (c *wholeCommand[R, A, P]) fields() []any { return membersOf(&c.request) }

func (c *wholeCommand[R, A, P]) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *wholeCommand[R, A, P]) decide(tx *store.ReadTx, nowMs int64) (change[A], error) {
	return P(&c.request).decide(tx, nowMs)
}

func (c *wholeCommand[R, A, P]) withoutSecrets() any {
	if request, hidden := WithoutSecrets(&c.request); hidden {
		return &wholeCommand[R, A, P]{*request}
	}
	return nil
}

// someItems is the command of items that share an entry, and are one change each.
type someItems[R, A any, P decider[R, A]] struct{ items []R }

// logItems is the Steps of a request of such items.
func logItems[R, A any, P decider[R, A]](items []R, budget int64, weigh func(*R) int64, respond func([]A) any) Steps {
	return &together[R, A]{
		items: items, budget: budget, weigh: weigh, respond: respond,
		decide:  new(someItems[R, A, P]).decide,
		command: func(items []R) Command { return &someItems[R, A, P]{items} },
	}
}

func (c *someItems[R, A, P]) Op() string { return commandNames[reflect.TypeOf(c)] }

func (c *someItems[R, A, P]) fields() []any { return []any{&c.items} }

func (c *someItems[R, A, P]) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyTogether(tx, c.items, nowMs, c.decide)
}

func (*someItems[R, A, P]) decide(tx *store.ReadTx, item *R, nowMs int64) (change[A], error) {
	return P(item).decide(tx, nowMs)
}
