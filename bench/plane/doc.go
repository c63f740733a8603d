// Package plane benchmarks the control plane on real files and loopback sockets. Each measurement is compared with
// a baseline, its floor, from the same run: an fdatasync, a bbolt commit, Raft with a no-op state machine, or
// plain bbolt rows.
//
// [Run] takes [Options] and returns a [Report] with one line per measurement, its floor and its targets. Baselines
// and measurements are interleaved, because the speed of a shared machine drifts: only ratios within one run are
// meaningful.
//
// Caveats: clients, nodes and baselines share the machine's cores. Clients are closed-loop: each sends its next
// request when it has a response.
package plane
