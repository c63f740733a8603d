// Package write is a broker's write path. A [Writer] buffers the record batches of all connections, and stores each batch either in a
// shared object or inline. DESIGN.md describes the states of a batch and the paths. The package uses these terms:
//   - A commit is the request with which the control plane assigns offsets to batches.
//   - A batch is pending from its arrival at the Writer until its result is delivered. Serials number the batches in order of arrival.
//   - An inline batch travels inside its commit, and is stored in the Raft log instead of an object.
//   - Despite its name, ops.LatencyInline does not force inline writes. It is a topic's default diskless.latency, with which the broker
//     chooses the path. LatencyLow requests inline writes, and LatencyBucket forbids them.
//   - A buffer holds the batches of one commit. An open buffer takes more batches; a closed buffer is ready to be uploaded or committed.
//   - A path is one of four ways to a commit: regular objects, express objects, and the small and bulk inline queues.
//   - The small queue takes small batches while their rate is low. The bulk queue takes batches that must go inline regardless of that
//     rate.
//   - A lane is one of the two paths through the object store. Express objects are uploaded ahead of a backlog of regular objects.
//   - A route holds the pending batches of one producer in one partition, in order of arrival.
//   - A placed batch is in a buffer. A batch's predecessors and successors are the earlier and later batches of the same route.
//   - A sender is the producer on one connection.
//   - A sender's window is its requests in flight. The upload window (type window) limits the bytes of concurrent uploads.
//   - A round is one cycle of a sender's requests and their responses through the object store. In a blocked round, the sender could not
//     send more until a response arrived.
//   - A held-back producer keeps too little in flight to be fast through the object store. The producer's batches go inline if a trial, a
//     short period of inline writes, raises the throughput. "Bucket" in a name means the object store.
//   - The budget limits the inline bytes per second of held-back producers.
//   - An outage is a period in which every upload has failed.
//   - A broker is leaving while it drains or is suspended (out of service). Batches with acks=0 are then at risk: nothing resends them.
package write
