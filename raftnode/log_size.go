package raftnode

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
)

// boundLog keeps the log near LogMaxBytes, as long as the node runs. raft itself counts only entries.
func (n *Node) boundLog() {
	for n.config.LogMaxBytes > 0 && sleep.For(n.ctx, n.config.SnapshotInterval/10) == nil {
		if err := n.shortenLog(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && n.ctx.Err() == nil {
			n.logger.Warn("the raft log exceeds its size limit and could not be truncated", "error", err)
		}
	}
}

// shortenLog has a log that is too large keep the entries that fill about half of the bound.
func (n *Node) shortenLog() error {
	size, err := n.log.Size()
	bytes := size.Segments + size.File - size.Free
	if err != nil || bytes <= n.config.LogMaxBytes {
		return nil // a segment may go while it is looked at
	}
	first, err := n.log.FirstIndex()
	last := n.raft.LastIndex()
	if err != nil || first == 0 || last <= first {
		return err
	}
	usual := n.raft.ReloadableConfig()
	short := usual
	short.TrailingLogs = min(usual.TrailingLogs, 1+uint64(float64(last-first)*float64(n.config.LogMaxBytes/2)/float64(bytes)))
	if err := n.raft.ReloadConfig(short); err != nil {
		return err
	}
	return errors.Join(n.raft.Snapshot().Error(), n.raft.ReloadConfig(usual))
}
