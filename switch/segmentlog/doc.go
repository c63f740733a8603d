// Package segmentlog stores the log of one partition in a directory. The directory holds segments of record batches, and a
// checkpoint with the offsets and the leader epoch cache.
//
// Log implements switchover.LocalLog. It holds a broker's replica of a classic partition, the prefix of a switched
// partition, and the records that consolidation copies from diskless storage.
//
// # Offsets
//
//	log start <= local log start <= high watermark <= end
//
// The records between the log start and the local log start are in remote storage. There are no gaps between the local log
// start and the end.
//
// # Batches are never split
//
// A batch is appended, read, verified and truncated as a whole. A read at an offset inside a batch returns the whole batch.
// A truncation to an offset inside a batch removes the whole batch, so the log then ends below the requested offset. After
// SetLogStart, the local log start may lie inside a batch.
//
// # Locks
//
// A Log has two locks, which are always taken in this order:
//
//  1. Log.writeMu serializes changes, and is held across their disk writes: append, roll, flush, truncate, delete, raising
//     the log start, seal, rename and close. No classic append is therefore in progress when Seal returns. It also guards
//     the fields that only changes use. Config.BeforeUnlink runs under it.
//  2. Log.stateMu guards what readers see: the segments with their sizes and indexes, the offsets, and the epochs. It is
//     held only briefly, never during a read or write of a file, and no code of the caller runs under it.
//
// Reads are optimistic. A read locates its file range under Log.stateMu, reads the file with no lock held, and then checks
// Log.generation. If the log was truncated, a segment was deleted, or a start offset moved in the meantime, the read starts
// over. Reads and disk writes thus never wait for each other, and a read never returns bytes from a file that was deleted,
// or truncated and rewritten, while it ran.
//
// All methods of Log are safe for concurrent use. The caller must ensure that only one Log has a directory open at a time,
// for example by locking the disk that it is on.
package segmentlog
