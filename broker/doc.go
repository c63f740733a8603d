// Package broker speaks Kafka's protocol to any client, and keeps its records in object
// storage: what the control plane is for, and a place to read how to build a broker on it.
//
// A request arrives in connection.go, and the table in apis.go leads to its handler. login.go authenticates
// a client, and rights.go authorizes it. The handlers are thin; the work is done in these packages:
//
//	internal/write    buffers record batches, uploads them as objects and commits them
//	internal/read     fetch sessions, wake-ups, the cache of objects, lookups by time
//	internal/cluster  live brokers, the topic cache, leaders
//	internal/memory   the memory of requests; internal/shape measures one before it is decoded
//	group             the group coordinator
//	merge             merging, flushing of inline records, and compaction, in the background
//
// Every broker accepts and serves every partition; leaders only spread clients.
package broker
