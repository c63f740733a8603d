// Package merge has the three workers that rewrite stored records. DESIGN.md has the reasons.
//
// The [Merger] keeps each commit from costing a row of the state and a GET for ever. It copies the records of many small
// rows into new objects, sorted by partition, and has the control plane swap each run of rows for one (merge-batches).
//
//	merger.go    cycles
//	planner.go   the operations that find work
//	sharing.go   which broker does what; ranges.go divides the partitions
//	sweep.go     level 0: rows as committed, by windows of source objects
//	levels.go    levels 1 and 2: merged rows, by ranges of partitions
//	job.go       runs of rows, and jobs that fit the buffer (buffer.go)
//	pipeline.go  overlaps the reads, puts and swaps of successive jobs
//	object.go    the layout of new objects
//	reclaim.go   copies the live rows out of objects with dead bytes (reclaim_copy.go)
//
// The [Gatherer] moves inline records from the state into objects, which the manual calls flushing them. Both workers
// copy records unchanged, except that a LogAppendTime, which the control plane keeps for each row, is written into the copy.
//
// The [Compactor] keeps only the last record of each key.
//
// Those two are implemented in internal/gather and internal/compact. All three read and write objects through
// internal/rewrite.
package merge
