package archive

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/archive/internal/mirror"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// MirrorConfig configures [Mirror].
type MirrorConfig struct {
	// Source is the cluster's store, which the mirror only reads. Target must be empty, or a copy of Source.
	Source, Target objectstore.Store
	// SourceLocation identifies the source, and is recorded in the copy.
	SourceLocation string
	// TargetLocation identifies the target in the same way, and may be empty.
	TargetLocation string
	// SourceTables is the store of the cluster's table.store.url, or nil.
	SourceTables objectstore.Store
	// TableFiles is tables.EachSizedFile, and CheckTableFile is tables.CheckFile, which this package does not link. Without
	// CheckTableFile, the mirror cannot detect corrupt table files.
	TableFiles func(
		_ context.Context, _ objectstore.Store, _ *store.Table, after int64, visit func(key string, size int64) bool,
	) (bool, error)
	CheckTableFile func(key string, content []byte) error

	// Window is how long each state stays restorable in the copy, and Interval how often the source is polled.
	Window, Interval time.Duration
	// BytesPerSecond limits the rate of the first copy, and of any later catch-up from a base. 0 means no limit.
	BytesPerSecond int64
	// Once makes Mirror return when the copy has caught up.
	Once bool
	// ReadData makes each sweep, the periodic cleanup of the copy, read every object that the copy's newest state needs, and replace
	// corrupt objects.
	ReadData bool
	// Rebuild builds merged objects from the records in the copy, instead of downloading them. Rebuilding saves transfer if the mirror runs
	// in the target's region, and adds transfer if the mirror runs in the source's region.
	Rebuild bool
	// ScratchDir needs space for two states, and for 1 GiB of objects in transit. Empty means the system's temporary directory.
	ScratchDir string
	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// MirrorReport summarizes a run of [Mirror].
type MirrorReport struct {
	// ClusterID, Index and TimeMs describe the copy's newest state, after a mirror with Once has succeeded.
	ClusterID string `json:"cluster_id"`
	Index     uint64 `json:"index"`
	TimeMs    int64  `json:"time"`
	// Objects and Bytes count what was copied. Lost counts the objects that neither store has.
	Objects int64 `json:"copied_objects"`
	Bytes   int64 `json:"copied_bytes"`
	Lost    int64 `json:"lost_objects"`
	// HasEnded means that the source cluster has ended, so the copy will receive nothing more from that cluster.
	HasEnded bool `json:"source_has_ended,omitzero"`
	// RebuiltBytes is the part of Bytes rebuilt from the copy.
	RebuiltBytes int64 `json:"rebuilt_bytes,omitzero"`
}

// ErrMirrorStopped means that the mirror has found a condition under which mirroring must not continue. The copy can still be restored.
var ErrMirrorStopped = mirror.ErrStopped

// Mirror keeps a copy of a cluster's archive, objects and tables in another store. [Restore] works from the copy at any time. Mirror needs
// no connection to the cluster, and retries after failures of either store.
//
// Mirror returns when ctx is canceled, or with ErrMirrorStopped. If c.Once is set, Mirror also returns when the copy has caught up, or
// after several attempts have failed.
func Mirror(ctx context.Context, c MirrorConfig) (MirrorReport, error) {
	if c.Source == nil || c.Target == nil || c.TableFiles == nil {
		return MirrorReport{}, errors.New("a mirror needs Source, Target and TableFiles")
	}
	err := cmp.Or(configerr.AtLeast("Window", c.Window, 0), configerr.AtLeast("Interval", c.Interval, time.Millisecond),
		configerr.AtLeast("BytesPerSecond", c.BytesPerSecond, 0))
	if err != nil {
		return MirrorReport{}, err
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	report, err := mirror.Run(ctx, mirror.Config(c))
	return MirrorReport(report), err
}
