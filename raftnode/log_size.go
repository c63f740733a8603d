package raftnode

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// limitLogSize keeps the log near LogMaxBytes until the node stops. raft's own compaction counts only entries, not
// bytes.
func (n *Node) limitLogSize() {
	for n.config.LogMaxBytes > 0 && sleep.For(n.ctx, n.config.SnapshotInterval/10) == nil {
		if err := n.truncateLargeLog(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && n.ctx.Err() == nil {
			n.logger.Warn("the raft log exceeds its size limit and could not be truncated", "error", err)
		}
	}
}

// truncateLargeLog compacts the log to about half of LogMaxBytes, if it exceeds that limit.
func (n *Node) truncateLargeLog() error {
	size, err := n.log.Size()
	bytes := size.Segments + size.File - size.Free
	if err != nil || bytes <= n.config.LogMaxBytes {
		return nil // Size can fail if a segment is removed meanwhile; the next check measures again
	}
	first, err := n.log.FirstIndex()
	last := n.raft.LastIndex()
	if err != nil || first == 0 || last <= first {
		return err
	}
	if needed := n.catchUps.oldestNeeded(); needed != 0 && needed <= first {
		return nil // a member that is catching up needs all of it
	}
	// raft compacts the log only after a snapshot, and then keeps TrailingLogs entries. So that setting is lowered for
	// one snapshot, to the number of average-sized entries that fill half of the limit.
	usual := n.raft.ReloadableConfig()
	short := usual
	short.TrailingLogs = min(usual.TrailingLogs, 1+uint64(float64(last-first)*float64(n.config.LogMaxBytes/2)/float64(bytes)))
	if err := n.raft.ReloadConfig(short); err != nil {
		return err
	}
	return errors.Join(n.raft.Snapshot().Error(), n.raft.ReloadConfig(usual))
}
