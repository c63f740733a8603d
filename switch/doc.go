// Package switchover implements the gate, a layer that one broker runs over its local logs so that a classic partition can
// become a diskless one while clients produce and consume. The gate depends only on the interfaces in this package. Package
// switch/segmentlog implements LocalLog, and switch/remotestore implements RemoteLog.
//
// # Terms
//
//	seal            the first offset that diskless storage owns
//	classic prefix  the records below the seal, which were written to local logs
//	remote storage  tiered storage, to which the leader uploads closed segments
//	phase flag      the Raft log entry (commit-prefix-in-remote-storage) that declares the upload of the prefix complete
//	consolidation   copying diskless records to the local log, from where they are uploaded to remote storage
//	registration    the control plane's view of a partition: its state, leader, ISR, epochs and seal
//	role            leader or follower
//	future log      the destination of a move to another log directory, as in Kafka
//
// # States of a partition
//
// The control plane owns the state, and the broker passes each change to Gate.Apply. A switch passes through these states:
//
//  1. CLASSIC. The partition is replicated as in Kafka, until an operator begins the switch.
//  2. SWITCH_PENDING. The local logs reject producers. When the high watermark reaches the log end offset, the leader
//     commits that offset as the seal.
//  3. PREFIX_WAITING_FOR_UPLOAD. New records go to diskless storage. The local logs of the ISR hold the only complete copy
//     of the prefix. When remote storage has all of it, the leader commits the phase flag.
//  4. PREFIX_IN_REMOTE_STORAGE. Only the remote copy of the prefix is trusted. No record of the prefix is read from a local
//     log any more, and the gate deletes the local segments.
//
// A BORN_DISKLESS partition was created diskless and has no prefix.
//
// # What a broker tells the gate
//
//   - Open hands over the local log of a partition. Apply passes its registration, at startup and after each change,
//     including the phase flag.
//   - Append, AppendFetched, AppendConsolidated, TruncateFollower and Rebuild carry all writes. Read carries all reads, by
//     consumers and by followers.
//   - The classic (replica) fetcher calls LeavesClassic and Evicted when it reaches the seal.
//   - StartMove and MoveStep move a partition to another directory. Remove drops a deleted partition.
//
// Between Start and Close, the gate does the background work itself: it deletes prefixes, and commits seals, phase flags and
// ISR changes.
//
// # Locks
//
// The locks are always taken in this order:
//
//  1. partition.roleMu is held for a whole role change. The methods of Fetchers are called under it.
//  2. partition.mu is the log lock. It is held shared to read, append and copy, and exclusively to take a role, truncate,
//     delete the prefix and promote a future log. LocalLog is called under it. Its holder never waits for the network or for
//     a fetcher.
//  3. followerProgress.mu is held while the high watermark is raised.
//  4. queue.mu, Gate.mu and the lock in partition.changed are leaves: nothing is called under them.
//
// Reads, appends, fetches, deletions and moves never take roleMu. A fetcher can therefore finish its fetch while a role
// change waits for it to stop. A disk that hangs during the deletion of a prefix blocks the reads and role changes of that
// partition only. The error of a deletion goes to the LogDirFailureHandler with no lock held, so the handler cannot deadlock
// with a role change. The commit loop serves all partitions on one goroutine, so it waits for neither of the first two
// locks: it skips a partition whose log is locked exclusively.
package switchover
