package ops

import (
	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/store"
)

// requestDigest tells the identical request from another one with the same
// object key: it is a hash of the request as it is logged. Over records SHA-256 would be most of
// what an entry costs to apply, so from BulkLevel on they get a hash that only finds accidents.
func (c *commitFile) requestDigest(level uint64) (_ [digestSize]byte, err error) {
	if c.logged == nil {
		if c.logged, err = asLogged(&c.request); err != nil {
			return [digestSize]byte{}, err
		}
	}
	if level >= BulkLevel && len(c.request.Bytes) > bulkDigestBytes {
		return xxh3.Hash128(c.logged).Bytes(), nil
	}
	return digestOf(c.logged), nil
}

const bulkDigestBytes = 4 << 10

// settled is the result of a commit whose object key is known or fenced, or whose bytes
// are refused; nil when the commit is still to be made.
func (c *commitFile) settled(tx *store.ReadTx, nowMs int64) (any, error) {
	f, exists, err := tx.FileByKey(c.request.ObjectKey)
	if err != nil {
		return nil, err
	}
	if exists {
		return c.replay(tx, &f, nowMs)
	}
	until, fenced, err := tx.Fence(c.request.ObjectKey)
	if err != nil {
		return nil, err
	}
	if fenced && nowMs < until {
		return keyFenced(c.request.ObjectKey), nil
	}
	return c.refusesBytes(tx)
}

func keyFenced(key string) *Error {
	return Errorf(ObjectKeyFenced, "object_key: %q was declared safe to delete or its file was deleted; upload under a new key", key)
}

// replay answers the identical commit as before; anything else under the same
// key is a conflict.
func (c *commitFile) replay(tx *store.ReadTx, f *store.File, nowMs int64) (any, error) {
	p, kept, err := tx.Replay(f.ID)
	if err != nil {
		return nil, err
	}
	digest, err := c.requestDigest(tx.Meta().FeatureLevel)
	if err == nil && digest != p.Digest { // the level may have risen since
		digest, err = c.requestDigest(InlineLevel)
	}
	if err != nil {
		return nil, err
	}
	if !kept || nowMs-f.CommittedAt > c.replayRetentionMs || p.Digest != digest {
		return Errorf(ObjectKeyConflict, "object_key: %q was committed before, with different content or too long ago", c.request.ObjectKey), nil
	}
	return c.restore(&p), nil
}

// restore computes the answer to the identical commit from what was kept of it.
func (c *commitFile) restore(kept *store.Replay) *CommitFileResponse {
	answer := &CommitFileResponse{Batches: make([]CommittedBatch, len(c.request.Batches)), Replayed: true}
	parts := make(map[store.LogKey]*store.ReplayPartition, len(kept.Partitions))
	duplicates := kept.Duplicates
	for i := range c.request.Batches {
		b := &c.request.Batches[i]
		a := &answer.Batches[i]
		outcome := outcomeAccepted
		if len(kept.Outcomes) > 0 {
			outcome = kept.Outcomes[i]
		}
		*a = failedBatch(b, outcomeErrors[outcome])
		if outcome == outcomeUnknownPartition {
			continue
		}
		key := store.LogKey{Topic: b.TopicID, Partition: b.Partition}
		part := parts[key]
		if part == nil {
			part = &kept.Partitions[len(parts)]
			parts[key] = part
		}
		switch outcome {
		case outcomeAccepted:
			a.AssignedBaseOffset = part.FirstOffset
			a.LogAppendTime = kept.ClockMs
			a.LogStartOffset = part.LogStartOffset
			part.FirstOffset += b.LastOffset - b.BaseOffset + 1
		case outcomeDuplicate:
			d := duplicates[0]
			duplicates = duplicates[1:]
			a.Duplicate = true
			a.AssignedBaseOffset = d.AssignedOffset
			a.LogAppendTime = d.TimestampMs
			a.LogStartOffset = part.LogStartOffset
		}
	}
	return answer
}
