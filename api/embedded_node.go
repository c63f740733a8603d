package api

import (
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/internal/optional"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// optionalMethods are the methods of *raftnode.Node that the interface Node lacks, because a published interface cannot gain any. None
// is nil: a method that the node does not have is replaced by a fallback. raftnode.Node documents each.
type optionalMethods struct {
	markedBefore        func(ms int64) int64
	leading             func() bool
	staleness           func() time.Duration
	lineage             func() store.Lineage
	now                 func() time.Time
	logChanges          func(position uint64, buf []store.LogKey) raftnode.LogChanges
	noteReader          func()
	quotaVersion        func() int64
	shareClientsVersion func() int64
	retire              func(ctx context.Context, id string, force bool) (drained bool, err error)
	storeReport         func() raftnode.StoreReport
	instance            func() string
	bytesByNode         func() map[string]int64
}

// fallbacksFor returns what Embedded does without each method.
func fallbacksFor(node Node) optionalMethods {
	return optionalMethods{
		markedBefore: func(ms int64) int64 { return ms },
		leading:      func() bool { return true }, // callers also compare LeaderID
		staleness:    func() time.Duration { return 0 },
		lineage:      func() store.Lineage { return store.Lineage{} },
		now:          time.Now,
		logChanges: func(uint64, []store.LogKey) raftnode.LogChanges {
			// The channel is taken before the index, so that a change in between closes it and is not missed.
			moved := node.Moved()
			return raftnode.LogChanges{Reset: true, Index: node.Status().AppliedIndex, More: moved}
		},
		noteReader:          func() {},
		quotaVersion:        func() int64 { return 0 },
		shareClientsVersion: func() int64 { return 0 },
		retire:              func(context.Context, string, bool) (bool, error) { return true, nil },
		storeReport:         func() raftnode.StoreReport { return raftnode.StoreReport{} },
		instance:            func() string { return "" },
		bytesByNode:         func() map[string]int64 { return nil },
	}
}

// findOptionalMethods is the one place where Embedded asks what its node can do. It logs what is missing.
func findOptionalMethods(node Node, logger *slog.Logger) optionalMethods {
	methods := fallbacksFor(node)
	check := optional.NewCheck(node)
	if n, ok := optional.As[interface{ MarkedBefore(int64) int64 }](check, "keeping objects while a clock is wrong (MarkedBefore)"); ok {
		methods.markedBefore = n.MarkedBefore
	}
	if n, ok := optional.As[interface{ Leading() bool }](check, "noticing that the leader's disk hangs (Leading)"); ok {
		methods.leading = n.Leading
	}
	if n, ok := optional.As[interface{ Staleness() time.Duration }](check, "keeping brokers off a stale node (Staleness)"); ok {
		methods.staleness = n.Staleness
	}
	if n, ok := optional.As[interface{ Lineage() store.Lineage }](check, "leader epochs and read-only mode after a restore (Lineage)"); ok {
		methods.lineage = n.Lineage
	}
	if n, ok := optional.As[interface{ Now() time.Time }](check, "timing holds by the node's clock (Now)"); ok {
		methods.now = n.Now
	}
	if n, ok := optional.As[logChangeSource](check, "waking fetches by partition (LogChanges)"); ok {
		methods.logChanges = n.LogChanges
	}
	if n, ok := optional.As[interface{ NoteReader() }](check, "prompt commits for a follower's readers (NoteReader)"); ok {
		methods.noteReader = n.NoteReader
	}
	if n, ok := optional.As[interface{ QuotaVersion() int64 }](check, "noticing changed quotas (QuotaVersion)"); ok {
		methods.quotaVersion = n.QuotaVersion
	}
	if n, ok := optional.As[interface{ ShareClientsVersion() int64 }](check, "noticing new share consumers (ShareClientsVersion)"); ok {
		methods.shareClientsVersion = n.ShareClientsVersion
	}
	if n, ok := optional.As[retirer](check, "draining a node's broker before its removal (Retire)"); ok {
		methods.retire = n.Retire
	}
	if n, ok := optional.As[storeReporter](check, "letting brokers compare their object store (StoreReport, Instance)"); ok {
		methods.storeReport = n.StoreReport
		methods.instance = n.Instance
	}
	if n, ok := optional.As[interface{ BytesByNode() map[string]int64 }](check, "estimating the cost of metadata (BytesByNode)"); ok {
		methods.bytesByNode = n.BytesByNode
	}
	check.Report(logger,
		"api: the node is missing methods, so these features are disabled; a wrapper keeps them by embedding *raftnode.Node")
	return methods
}

type logChangeSource interface {
	LogChanges(position uint64, buf []store.LogKey) raftnode.LogChanges
}

type retirer interface {
	Retire(ctx context.Context, id string, force bool) (drained bool, err error)
}

type storeReporter interface {
	StoreReport() raftnode.StoreReport
	Instance() string
}
