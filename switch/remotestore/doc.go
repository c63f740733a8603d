// Package remotestore implements remote (tiered) storage for rolled segments in a directory, which stands in for a bucket
// that all brokers share.
//
// A Store uploads, lists, reads and deletes the segments in that directory. A View is one broker's cached listing of a
// Store, as of its last refresh. Two brokers may see different highest offsets at the same moment, and each may delete only
// those local segments that its own view covers.
//
// A store from OpenWithoutBytes lists uploaded segments but discards their data. Tests use it to show that a broker which
// relies on it loses records.
//
// All methods are safe for concurrent use, and several processes may share one directory.
package remotestore
