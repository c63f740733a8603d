// Package scratchkey marks the temporary objects of a compaction pass, for the compactor and for the deletion of orphans.
package scratchkey

// Suffix follows a broker's key in the key of such an object. The object holds hashes and no records, is never committed,
// and is needed until its pass ends.
const Suffix = ".keys"
