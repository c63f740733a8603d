// Package pruner holds the background workers that shorten logs and remove expired metadata:
//
//   - [ConsolidationPruner] removes batches that tiered storage holds.
//   - [RetentionEnforcer] removes batches by size and age.
//   - Five [Expirer]s remove idle producers, unused group offsets, idle transactional ids, old fences and old replays.
//   - [TransactionAborter] aborts transactions that have timed out.
//   - [CrossTierReporter] reports the lowest offsets in tiered storage to the control plane.
//
// All but the last run on the leader. Each has a method Run, which loops until its context ends, and a method RunOnce, which runs
// one cycle and may be called at any time on any node. A cycle is a sequence of operations that are safe to repeat, so it does no
// harm if it is interrupted, or if two nodes both believe they are the leader. When nothing is due, nothing is proposed to Raft.
// Workers wait and read the time through the clock that they are given.
//
// # Terms
//
//	log           the metadata of one partition; not the Raft log
//	batch         a row that locates Kafka record batches in an object; removing it deletes no object (see package purger)
//	consolidated  copied by a broker to Kafka's tiered storage
//	prune         to remove consolidated batches, whose records stay readable from tiered storage
//	fence         a row that makes commits of an object key fail
//	replay        the data stored with a file, from which a retried commit gets the original response
//	cycle, run    one execution of a worker
//	cap           the limit on the work of one request
package pruner
