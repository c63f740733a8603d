package ops

import "github.com/cpnode/cpnode/ops/policy"

// This file has the vocabulary of the table in operations.go.

// baseLevel is the feature level of the operations that every served cluster has. A new operation requires FeatureLevel instead.
const baseLevel = 12

// diskUse says what a write does while a node's disk is almost full.
type diskUse uint8

const (
	// needsSpace rejects the write.
	needsSpace diskUse = iota + 1
	// runsWhenFull is for a write that frees more space than it takes, or without which clients could not be served. It must not
	// let the state grow without a bound.
	runsWhenFull
)

// objectUse says what a write does in a read-only cluster, which shares the object store with the cluster that it was restored from.
type objectUse uint8

const (
	// changesObjects rejects the write there. It commits an object or leads to the deletion of one, which could destroy records of
	// the cluster that owns the object store.
	changesObjects objectUse = iota + 1
	// leavesObjects lets the write run.
	leavesObjects
)

// ageUse says what a write does while the age of rows cannot be trusted, because a clock may be wrong.
type ageUse uint8

const (
	// usesAges is for a write that removes or rejects something because of its age. Its request must say what to do instead: see
	// WithoutAgeChecks.
	usesAges ageUse = iota + 1
	// ignoresAges is for all other writes.
	ignoresAges
)

// queryPointer, requestPointer and commandPointer let the table name struct types, although the methods have pointer receivers.
type queryPointer[T any] interface {
	*T
	Query
}

type requestPointer[T any] interface {
	*T
	Write
}

type commandPointer[T any] interface {
	*T
	Command
}

// read registers a query by the types of its request and response.
func read[Req, Resp any, R queryPointer[Req]](name, summary string, level uint64, permission policy.Permission) *Operation {
	return register(Operation{
		Name:         name,
		Summary:      summary,
		NewRequest:   func() Request { return R(new(Req)) },
		NewResponse:  func() any { return new(Resp) },
		FeatureLevel: level,
		policy:       policy.Read(permission),
	})
}

// write registers a write by the types of its request, response and command.
func write[Req, Resp, Cmd any, R requestPointer[Req], C commandPointer[Cmd]](
	name, summary string, level uint64, p policy.Policy, disk diskUse, objects objectUse, ages ageUse,
) *Operation {
	_, handlesDoubt := any(R(new(Req))).(ageDependent)
	if handlesDoubt != (ages == usesAges) {
		panic("operation " + name + ": a request must have a variant for WithoutAgeChecks exactly if it is registered with usesAges")
	}
	return register(Operation{
		Name:           name,
		Summary:        summary,
		NewRequest:     func() Request { return R(new(Req)) },
		NewResponse:    func() any { return new(Resp) },
		NewCommand:     func() Command { return C(new(Cmd)) },
		FeatureLevel:   level,
		RunsWhenFull:   disk == runsWhenFull,
		policy:         p,
		changesObjects: objects == changesObjects,
	})
}

// simpleWrite registers a write whose request is also its command: see stepsForRequest.
func simpleWrite[Req, Resp any, R requestPointer[Req], P decider[Req, *Resp]](
	name, summary string, level uint64, p policy.Policy, disk diskUse, objects objectUse, ages ageUse,
) *Operation {
	return write[Req, Resp, requestCommand[Req, *Resp, P], R](name, summary, level, p, disk, objects, ages)
}

// internal registers a command that only nodes propose.
func internal[Cmd any, C commandPointer[Cmd]](name string, level uint64, summary string) {
	register(Operation{
		Name:         name,
		Summary:      summary,
		NewCommand:   func() Command { return C(new(Cmd)) },
		FeatureLevel: level,
		RunsWhenFull: true,
	})
}

// The methods below only tune an operation. Omitting one costs speed or room, but never safety.

// background marks maintenance that yields to other writes.
func (o *Operation) background() { o.Background = true }

// sealsLogs allows entries of up to Limits.SealEntryBytes.
func (o *Operation) sealsLogs() { o.SealsLogs = true }

// sharesReadIndex sets policy.Policy.SharesReadIndex.
func (o *Operation) sharesReadIndex() { o.policy.SharesReadIndex = true }
