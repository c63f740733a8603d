package scrub

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

const (
	// checkpointsPrefix is the prefix of the checkpoints. The checkpoints are under the archive's prefix, where no object counts as an
	// orphan. The checkpoint is not part of the replicated state for two reasons: losing the checkpoint only repeats some downloads, and
	// the findings do not apply to a cluster that is restored in another bucket.
	checkpointsPrefix = ops.ArchivePrefix + "scrub/"
	// maxFindings and maxRepairs limit the entries of a checkpoint. maxCheckpointBytes is far more than the entries need.
	maxFindings        = 100
	maxRepairs         = 10
	maxCheckpointBytes = 4 << 20
	requestTimeout     = 30 * time.Second
)

// checkpoint is the saved state from which the next leader continues. A checkpoint that release 0.7.0 wrote has no Repairs and no
// Search.
type checkpoint struct {
	progress
	backlog
	Findings []Finding `json:"findings,omitzero"`
	// Repairs are the latest automatic repairs, the newest first.
	Repairs []api.ObjectRepair `json:"repairs,omitzero"`
}

// progress is the position of the scrub.
type progress struct {
	// Slot is the number of completed slots, and DueAt is when the next slot is due. After is the last key read in the current slot.
	Slot  int64     `json:"slot"`
	DueAt time.Time `json:"due_at"`
	After string    `json:"after,omitzero"`
	// RoundEndedAt is when the scrub last completed a pass over all slots.
	RoundEndedAt time.Time `json:"round_ended_at,omitzero"`
}

// readCheckpoint downloads the cluster's checkpoint. The result is an empty checkpoint if the stored object is missing or corrupt.
func readCheckpoint(ctx context.Context, objects objectstore.Store, cluster string) (checkpoint, error) {
	content, err := download(ctx, objects, checkpointsPrefix+cluster)
	isGone := errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrChecksum)
	if err != nil && !isGone {
		// A checkpoint corrupted by the store must not block all repairs. The next change overwrites the checkpoint.
		isGone = walk.IsUnreadable(ctx, objects, checkpointsPrefix+cluster, err)
	}
	if err != nil && !isGone {
		return checkpoint{}, fmt.Errorf("read the scrub's checkpoint: %w", err)
	}
	var n checkpoint
	isValid := json.Unmarshal(content, &n) == nil && n.Slot >= 0
	if isGone || !isValid {
		return checkpoint{}, nil
	}
	if n.HasMore && n.isEmpty() { // release 0.8.0 ends its search when the list overflows
		n.Search = []uint64{0}
	}
	return n, nil
}

// download reads a checkpoint's object, up to maxCheckpointBytes.
func download(ctx context.Context, objects objectstore.Store, key string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := objects.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxCheckpointBytes))
}

// put uploads the checkpoint of the given cluster, replacing the previous checkpoint.
func (n *checkpoint) put(ctx context.Context, objects objectstore.Store, cluster string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	content, err := json.Marshal(n)
	if err == nil {
		err = objects.Put(ctx, checkpointsPrefix+cluster, bytes.NewReader(content), int64(len(content)))
	}
	if err != nil {
		return fmt.Errorf("save the scrub's checkpoint: %w", err)
	}
	return nil
}
