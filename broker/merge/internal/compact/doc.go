// Package compact keeps only the last record of each key in compacted topics. Package merge exports its [Compactor], and
// its DESIGN.md has the reasons.
//
//	compactor.go  cycles and leases
//	retry.go      partitions with a row that could not be read
//	workspace.go  memory, temporary objects and the rate limit
//	source.go     reads a log, window by window
//	pass.go       which records stay; package latest knows the last one of each key
//	output.go     the layout of record batches and rows
//	uploads.go    puts and swaps
package compact
