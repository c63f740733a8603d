// Package mix is the clients and checkers of the simulator's short seeds, in which a random few of the product's features meet.
//
// A Plan says which features are on, and gives the configs of a few shared topics. Each feature has actors, which are clients that work
// on those topics at the same time. Every record is entered in a ledger before it is sent, and all that any actor reads is compared with
// that. Some features bring the clients and checkers of the fault runner, which have topics of their own.
//
// The package knows its cluster only as a Site. Its functions fail as those of package must do.
package mix
