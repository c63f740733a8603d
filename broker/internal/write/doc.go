// Package write is a broker's write path. A [Writer] buffers the record batches of all connections, and stores each either in a shared
// object or inline, in its commit. DESIGN.md describes the states of a batch and its paths.
package write
