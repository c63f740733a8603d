// Package merge keeps partitions from costing a row of the state and a GET for each commit for
// ever. The [Merger] copies the records of many small rows into new objects, sorted by partition,
// and has the control plane swap each run of rows for one (merge-batches). DESIGN.md has the reasons.
//
//	merger.go    cycles
//	planner.go   the operations that find work
//	sharing.go   which broker does what
//	sweep.go     level 0: rows as committed, by windows of source objects
//	levels.go    levels 1 and 2: merged rows, by ranges of partitions
//	job.go       runs of rows, and jobs that fit the buffer
//	pipeline.go  overlaps the reads, puts and swaps of successive jobs
//	transfer.go  ranged GETs into the buffer (buffer.go) and PUTs, with retries and checks
//	object.go    the layout of new objects
//	swapper.go   object keys, swaps, and removal of unused objects
//
// The [Gatherer] moves rows that lie inline, in the state, into objects (gatherer.go, gathering.go).
//
// Both copy records as they are. Where a commit gave them their time, which the control plane
// keeps for each row, the copy carries it itself.
//
// The [Compactor] keeps only the last record of each key.
//
//	compactor.go          cycles and leases
//	compact_workspace.go  memory, temporary objects and pace
//	compact_source.go     reads a log, window by window
//	compact_pass.go       which records stay; internal/latest knows the last one of each key
//	compact_output.go     the layout of batches and rows
//	compact_uploads.go    puts and swaps
package merge
