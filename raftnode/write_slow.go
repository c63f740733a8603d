package raftnode

import "time"

// logSlowWrite logs a warning if an entry took at least Config.SlowWrite. If the trace still has the entry, the warning
// includes a breakdown of that time.
func (n *Node) logSlowWrite(operation string, index uint64, began time.Time, err error) {
	took := time.Since(began)
	if limit := n.config.SlowWrite; limit == 0 || took < limit {
		return
	}
	n.logLimiter.Say("slow write", func() {
		details := []any{"operation", operation, "took", rounded(took)}
		if queue, disk, majority, state, ok := n.trace.Breakdown(index, began); ok {
			details = append(details, "queue", rounded(queue), "disk", rounded(disk),
				"majority", rounded(majority), "state", rounded(state))
		}
		if err != nil {
			details = append(details, "error", err)
		}
		n.logger.Warn("slow write request", details...)
	})
}
