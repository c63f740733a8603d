package ops

import (
	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/store"
)

// A broker that gets no response to a commit cannot know whether it was applied, and sends it again. That retry must get the
// original offsets and append nothing. So each file is stored with a store.Replay: a digest of its request, and just enough data
// to compute the response again from an identical request.

// requestDigest returns a hash of the encoded request, which distinguishes a retry from a different request with the same object key.
//
// For a large inline commit, SHA-256 would be most of the cost of applying the entry. With quick, such a commit uses XXH3,
// which detects accidental differences but not deliberate collisions.
func (c *commitFile) requestDigest(quick bool) (_ [digestSize]byte, err error) {
	if c.logged == nil {
		if c.logged, err = asLogged(&c.request); err != nil {
			return [digestSize]byte{}, err
		}
	}
	if quick && len(c.request.Bytes) > bulkDigestBytes {
		return xxh3.Hash128(c.logged).Bytes(), nil
	}
	return digestOf(c.logged), nil
}

// bulkDigestBytes is the size of inline bytes above which requestDigest uses the faster hash.
const bulkDigestBytes = 4 << 10

// precheck returns the result of a commit that must not be executed: the original response for a retry, or an *Error for a
// conflicting request, a fenced key, or inline bytes that are not accepted. The result is nil if the commit should proceed.
func (c *commitFile) precheck(tx *store.ReadTx, nowMs int64) (any, error) {
	f, exists, err := tx.FileByKey(c.request.ObjectKey)
	if err != nil {
		return nil, err
	}
	if exists {
		return c.replay(tx, &f, nowMs)
	}
	// A fence means that the object has been deleted, or that somebody was told that it may be. Committing it now would create
	// batches whose records cannot be read.
	until, fenced, err := tx.Fence(c.request.ObjectKey)
	if err != nil {
		return nil, err
	}
	if fenced && nowMs < until {
		return keyFenced(c.request.ObjectKey), nil
	}
	return c.checkInline(tx)
}

// keyFenced returns the error for a commit whose object key is fenced.
func keyFenced(key string) *Error {
	return Errorf(ObjectKeyFenced, "object_key: %q was declared safe to delete or its file was deleted; upload under a new key", key)
}

// keyConflict returns the error for a request whose object key has a file, but which is not a retry that can be replayed.
func keyConflict(key string) *Error {
	return Errorf(ObjectKeyConflict, "object_key: %q was committed before, with different content or too long ago", key)
}

// replay handles a commit whose object key already has the file f. An identical request within the replay retention gets the
// original response. Any other gets an OBJECT_KEY_CONFLICT *Error as its result.
func (c *commitFile) replay(tx *store.ReadTx, f *store.File, nowMs int64) (any, error) {
	p, hasReplay, err := tx.Replay(f.ID)
	if err != nil {
		return nil, err
	}
	digest, err := c.requestDigest(rulesOf(tx).hashesLargeCommitsQuickly())
	// The feature level may have been raised since the original commit, so also try the hash of the lower levels.
	if err == nil && digest != p.Digest {
		digest, err = c.requestDigest(false)
	}
	if err != nil {
		return nil, err
	}
	if !hasReplay || nowMs-f.CommittedAt > c.replayRetentionMs || p.Digest != digest {
		return keyConflict(c.request.ObjectKey), nil
	}
	return c.rebuildResponse(&p), nil
}

// rebuildResponse computes the original response from the request and its stored replay. It goes through the batches as
// commitPlan did, starting each partition at the high watermark that it had then. It modifies stored.
func (c *commitFile) rebuildResponse(stored *store.Replay) *CommitFileResponse {
	response := &CommitFileResponse{Batches: make([]CommittedBatch, len(c.request.Batches)), Replayed: true}
	parts := make(map[store.LogKey]*store.ReplayPartition, len(stored.Partitions))
	duplicates := stored.Duplicates
	for i := range c.request.Batches {
		b := &c.request.Batches[i]
		result := &response.Batches[i]
		outcome := outcomeAccepted
		if len(stored.Outcomes) > 0 {
			outcome = stored.Outcomes[i]
		}
		*result = batchResult(b, outcomeErrors[outcome])
		if outcome == outcomeUnknownPartition {
			continue
		}
		key := store.LogKey{Topic: b.TopicID, Partition: b.Partition}
		part := parts[key]
		if part == nil {
			// The replay lists the existing partitions in order of first appearance, so this one is the next.
			part = &stored.Partitions[len(parts)]
			parts[key] = part
		}
		switch outcome {
		case outcomeAccepted:
			result.AssignedBaseOffset = part.FirstOffset
			result.LogAppendTime = stored.ClockMs
			result.LogStartOffset = part.LogStartOffset
			part.FirstOffset += b.LastOffset - b.BaseOffset + 1
		case outcomeDuplicate:
			d := duplicates[0]
			duplicates = duplicates[1:]
			result.Duplicate = true
			result.AssignedBaseOffset = d.AssignedOffset
			result.LogAppendTime = d.TimestampMs
			result.LogStartOffset = part.LogStartOffset
		}
	}
	return response
}
