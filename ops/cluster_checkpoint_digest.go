package ops

import "github.com/cpnode/cpnode/store"

// CheckpointDigest makes every node record the digest of its state at the same log entry, so that the digests can be compared.
// Only nodes propose it. Its response is a Checkpoint.
type CheckpointDigest struct{}

// Checkpoint is the digest of the state at a checkpoint-digest entry.
type Checkpoint struct{ Digest store.Digest }

// Validate accepts any request.
func (*CheckpointDigest) Validate(Limits) error { return nil }

// Begin returns steps that always log one entry. It changes nothing, but marks a position in the log.
func (*CheckpointDigest) Begin(Settings) Steps { return &checkpointSteps{} }

// checkpointSteps overrides Next, which would skip an entry that changes nothing.
type checkpointSteps struct{ singleEntrySteps[Checkpoint] }

// Next always returns the command.
func (*checkpointSteps) Next(*store.ReadTx, int64) (Command, error) { return &checkpointDigest{}, nil }

// checkpointDigest is the log command of checkpoint-digest.
type checkpointDigest struct{}

func (*checkpointDigest) Op() string { return "checkpoint-digest" }

func (*checkpointDigest) fields() []any { return nil }

// Apply returns the digest, and changes no row. The digest must include what earlier entries of the same transaction have staged,
// so that is written first. Those entries bound the cost.
func (*checkpointDigest) Apply(tx *store.WriteTx, _ int64) (any, error) {
	digest, err := tx.Digest()
	return Checkpoint{digest}, err
}
