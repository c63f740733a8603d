// Package merge keeps partitions from costing a row and an object for each commit for ever: it
// writes the records of many small batches together into one object, and has the control plane
// replace them by one batch (merge-batches).
//
//	merger.go  cycles over all partitions, and what becomes of each object
//	plan.go    which batches are merged, as the state of this node has it
//	copy.go    from the old objects into the new one
//
// The Gatherer does the same for batches that lie inline, in the state (gatherer.go, gathering.go).
//
// Records are copied as they are. Where a commit gave them their time, which the control plane
// keeps for each batch, the copy says it itself.
package merge
