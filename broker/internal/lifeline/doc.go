// Package lifeline keeps idle connections between brokers, which show at once when the process of a broker has ended.
//
// The kernel closes the connections of a process that ends, and refuses new ones. Overload, a pause of the garbage collector and
// SIGSTOP cause neither event, so a broker is fenced on this evidence without waiting for its session. Silence proves nothing, and is
// left to the session. DESIGN.md explains which brokers watch each other, and why Metadata waits for them.
//
// A lifeline also tells whether requests can be forwarded to a broker. A [Set] has the lifelines of one broker.
package lifeline
