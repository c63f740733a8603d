package purger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// FileForgetter is the part of the control plane that the FileCleaner uses: it lists the files that are marked for deletion, and
// removes ("forgets") their rows. *api.Embedded and *api.Client implement it.
//
// GetFilesToDelete decides which objects may be deleted, so a wrapper that must keep further objects filters its response. The
// package comment lists the safeguards.
type FileForgetter interface {
	GetFilesToDelete(context.Context, *ops.GetFilesToDeleteRequest, ...api.Option) (*ops.GetFilesToDeleteResponse, error)
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
	DeleteFiles(context.Context, *ops.DeleteFilesRequest, ...api.Option) (*ops.DeleteFilesResponse, error)
}

var (
	_ FileForgetter = (*api.Embedded)(nil)
	_ FileForgetter = (*api.Client)(nil)
)

// FileCleanerConfig holds the configuration keys file.cleaner.*.
type FileCleanerConfig struct {
	Interval         time.Duration
	Retention        time.Duration // grace period between marking a file and deleting its object
	MaxFilesPerCycle int64         // 0 = all
	// StoreTimeout bounds the wait for the object store to delete BatchFiles objects.
	StoreTimeout time.Duration
	// BatchFiles is how many objects are deleted before their file rows are removed. It bounds the deletions that are
	// repeated after the node dies between those two steps.
	BatchFiles int
	// RoundFiles is how many files are listed and held in memory at a time. PassedOver is a limit too: the maximum number of further
	// files that are listed only to be skipped, because their deletion failed before.
	RoundFiles, PassedOver int64
}

// DefaultFileCleanerConfig returns the defaults that docs/configuration.md lists.
func DefaultFileCleanerConfig() FileCleanerConfig {
	return FileCleanerConfig{
		Interval: 2 * time.Minute, Retention: time.Minute, MaxFilesPerCycle: 20_000,
		StoreTimeout: time.Minute, BatchFiles: 1000, RoundFiles: 20_000, PassedOver: 50_000,
	}
}

// Validate returns an error that names the first invalid field.
func (c *FileCleanerConfig) Validate() error {
	return cmp.Or(
		configerr.AtLeast("Interval", c.Interval, 1),
		configerr.AtLeast("Retention", c.Retention, 0),
		configerr.AtLeast("MaxFilesPerCycle", c.MaxFilesPerCycle, 0),
		configerr.AtLeast("StoreTimeout", c.StoreTimeout, 1),
		configerr.AtLeast("BatchFiles", c.BatchFiles, 1),
		configerr.AtLeast("RoundFiles", c.RoundFiles, 1),
		configerr.AtLeast("PassedOver", c.PassedOver, 0),
	)
}

// Within returns the config with its sizes lowered so that a control plane with the given limits accepts every request
// and truncates no response.
func (c FileCleanerConfig) Within(l ops.Limits) FileCleanerConfig {
	c.BatchFiles = min(c.BatchFiles, l.Items)
	c.PassedOver = min(c.PassedOver, int64(l.AnswerRows)/2)
	c.RoundFiles = max(1, min(c.RoundFiles, int64(l.AnswerRows)-c.PassedOver-1))
	return c
}

// LongestDeletion returns how long after listing files a cycle may still be deleting their objects. The object key of a
// removed file must stay fenced for longer than that.
func (c *FileCleanerConfig) LongestDeletion() time.Duration { return maxListAge + c.StoreTimeout }

// FileCleaner deletes the objects of files whose grace period has passed. It then removes the rows of exactly those
// files whose deletion the object store confirmed.
type FileCleaner struct {
	worker  *worker.Worker
	config  FileCleanerConfig
	plane   FileForgetter
	objects objectstore.Store
	backlog *backlog
	queue   deletionQueue // needs no lock: only a cycle uses it, and cycles never overlap

	deleted, bytes, failed, forgotten prometheus.Counter
}

// CleanTotals counts the work of one cycle of the FileCleaner.
type CleanTotals struct {
	ObjectsDeleted int64 `json:"objects_deleted" doc:"Objects whose deletion the object store confirmed."`
	BytesDeleted   int64 `json:"bytes_deleted"`
	FilesForgotten int64 `json:"files_forgotten"`
	ObjectsFailed  int64 `json:"objects_failed" doc:"Objects whose deletion was not confirmed; they are retried after the other due files."`
	CapReached     bool  `json:"cap_reached" doc:"More files were due than one cycle can process."`

	oldestPendingMs int64 // when the oldest file that is due but not deleted was marked, or noTime
}

// maxListAge is how long a cycle may keep deleting from one listing. It is well below the time for which the key of a
// removed file is fenced, after which a new object could reuse the key.
const maxListAge = 5 * time.Minute

// errStoreTimeout is the cause with which a deletion is cancelled after StoreTimeout.
var errStoreTimeout = errors.New("the object store request timed out")

// NewFileCleaner returns a cleaner that does nothing until Run or RunOnce is called. config must be valid.
func NewFileCleaner(config FileCleanerConfig, plane FileForgetter, objects objectstore.Store, deps worker.Deps) *FileCleaner {
	m := worker.Metrics{Prefix: "file_cleaner", Registerer: deps.Registerer}
	w := worker.New("file-cleaner", m, deps)
	return &FileCleaner{
		worker: w, config: config, plane: plane, objects: objects, backlog: newBacklog(m, w.Clock),
		queue:     deletionQueue{plane: plane, maxSkipped: config.PassedOver},
		deleted:   m.Counter("objects_deleted_total", "Objects whose deletion the object store confirmed."),
		bytes:     m.Counter("deleted_bytes_total", "Size of the objects that were deleted."),
		failed:    m.Counter("objects_failed_total", "Objects whose deletion the object store did not confirm; they are retried."),
		forgotten: m.Counter("files_total", "Files whose metadata was removed after their object was deleted."),
	}
}

// Run runs a cycle immediately and then every interval, until ctx ends. The next cycle comes sooner after one that left due files.
// After a failure it waits for a backoff instead, as worker.Worker.Repeat describes. Run returns only after the cycle in progress,
// which ctx also cancels, has ended.
func (c *FileCleaner) Run(ctx context.Context) {
	defer c.backlog.reset()
	c.worker.Repeat(ctx, func() (time.Duration, error) {
		t, err := c.RunOnce(ctx)
		return nextCycleDelay(c.config.Interval, err == nil && t.oldestPendingMs != noTime), err
	})
}

// RunOnce runs one cycle, after waiting for any cycle in progress. The totals are accurate even with an error, which
// comes from the control plane (*ops.Error) or from the object store. A single unconfirmed deletion fails the cycle,
// but only after the other objects of its round were tried, unless the store times out or the listing gets too old.
func (c *FileCleaner) RunOnce(ctx context.Context) (totals CleanTotals, err error) {
	err = c.worker.Once(ctx, func(ctx context.Context) (err error) {
		began := c.worker.Clock.Now()
		totals, err = c.clean(ctx)
		c.reportCycle(totals, err, c.worker.Clock.Since(began))
		return err
	})
	return totals, err
}

// reportCycle updates the backlog metrics and logs what a cycle deleted.
func (c *FileCleaner) reportCycle(t CleanTotals, err error, took time.Duration) {
	if t.CapReached && err == nil {
		c.backlog.saturated.Inc()
	}
	if err == nil || t.oldestPendingMs != noTime { // a cycle that failed before it listed files knows nothing of the backlog
		c.backlog.set(t.CapReached || t.oldestPendingMs != noTime, t.oldestPendingMs)
	}
	if t.ObjectsDeleted > 0 {
		c.worker.Logger.Info("deleted objects", "objects", t.ObjectsDeleted, "bytes", t.BytesDeleted, "files_forgotten", t.FilesForgotten,
			"failed", t.ObjectsFailed, "cap_reached", t.CapReached, "took", took)
	}
}

// clean runs rounds of at most RoundFiles files, until no due file is left or MaxFilesPerCycle is used up. In a capped
// cycle, a round that tried fewer files than its limit is the last one.
func (c *FileCleaner) clean(ctx context.Context) (CleanTotals, error) {
	total := CleanTotals{oldestPendingMs: noTime}
	capped := c.config.MaxFilesPerCycle > 0
	for left := c.config.MaxFilesPerCycle; ; {
		limit := c.config.RoundFiles
		if capped {
			limit = min(limit, left)
		}
		full, err := c.cleanRound(ctx, limit, &total)
		left -= limit
		if err != nil {
			return total, err
		}
		// After a round, CapReached means that more files are due than the round tried.
		moreDue := total.CapReached
		budgetSpent := capped && (left == 0 || !full)
		if !moreDue || budgetSpent {
			return total, nil
		}
		total.CapReached = false
	}
}

// cleanRound lists up to limit due files and tries to delete them. full reports whether it tried exactly limit files.
func (c *FileCleaner) cleanRound(ctx context.Context, limit int64, total *CleanTotals) (full bool, err error) {
	listedAt := c.worker.Clock.Now()
	// The grace period lets readers finish with an object whose batches are gone. If the clock cannot be trusted to
	// measure that period, deleting could cut it short, so the round does nothing.
	if !c.worker.KnowsAge(c.config.Retention) {
		return false, nil
	}
	d, err := c.queue.list(ctx, listedAt.Add(-c.config.Retention).UnixMilli(), limit)
	if err != nil {
		return false, fmt.Errorf("listing files to delete: %w", err)
	}
	if c.clockSetBackSince(listedAt) {
		return false, nil // the cutoff came from a clock that ran ahead, so the files may not be due yet
	}
	total.oldestPendingMs = d.oldestSkippedMs
	total.CapReached = d.more
	if d.more {
		total.recordPending(d.nextMarkedMs)
	}
	failedBefore := total.ObjectsFailed
	tried, err := c.cleanInBatches(ctx, d.files, listedAt, total)
	c.queue.advance(d, tried, total.ObjectsFailed-failedBefore)
	return int64(tried) == limit, err
}

// clockSetBackSince reports whether the wall clock was set back after then. That is the case if it has advanced over a
// second less than the monotonic clock, which is more than ordinary drift.
func (c *FileCleaner) clockSetBackSince(then time.Time) bool {
	now := c.worker.Clock.Now()
	return now.Sub(then)-time.Duration(now.UnixMilli()-then.UnixMilli())*time.Millisecond > time.Second
}

// cleanInBatches deletes the objects of files, BatchFiles at a time, and removes the rows of each batch before it starts
// the next. An object that the store rejects does not block the others. It stops early when the listing is too old or the
// store times out. It returns how many files it tried, and the first error.
func (c *FileCleaner) cleanInBatches(
	ctx context.Context, files []ops.FileToDelete, listedAt time.Time, total *CleanTotals,
) (tried int, failed error) {
	for tried < len(files) {
		batch := files[tried:min(tried+c.config.BatchFiles, len(files))]
		// Invariant: a listed key is deleted only while it cannot belong to a new file. A node that was paused may not know
		// that another leader has already cleaned these files. Once their fences expire the keys can be reused, and deleting
		// from the stale listing would destroy live data.
		if c.worker.Clock.Since(listedAt) > maxListAge {
			total.CapReached = true
			total.recordPending(batch[0].MarkedForDeletionAt)
			break
		}
		tried += len(batch)
		confirmed, err := c.deleteObjects(ctx, batch, total)
		failed = cmp.Or(failed, err)
		// A row is removed only after its object is confirmed to be gone. In the opposite order, a crash between the
		// two steps would leave an object that the cleaner never lists again.
		if err := c.removeFileRows(ctx, confirmed, total); err != nil {
			total.recordPending(batch[0].MarkedForDeletionAt)
			return tried, err
		}
		if errors.Is(err, errStoreTimeout) || ctx.Err() != nil {
			break
		}
	}
	return tried, failed
}

// recordPending records that a due file, marked at markedAt, was not deleted in this cycle.
func (t *CleanTotals) recordPending(markedAt int64) {
	if t.oldestPendingMs == noTime || markedAt < t.oldestPendingMs {
		t.oldestPendingMs = markedAt
	}
}

// deleteObjects deletes the objects of a batch within StoreTimeout, and returns the keys whose deletion the store
// confirmed. The error gives the number of unconfirmed keys and the first cause.
func (c *FileCleaner) deleteObjects(ctx context.Context, batch []ops.FileToDelete, total *CleanTotals) (confirmed []string, err error) {
	bounded, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer c.worker.Clock.AfterFunc(c.config.StoreTimeout, func() { cancel(errStoreTimeout) }).Stop()
	keys := make([]string, len(batch))
	for i, f := range batch {
		keys[i] = f.ObjectKey
	}
	bytes := int64(0)
	failed := 0
	for i, keyErr := range c.objects.Delete(bounded, keys) {
		if keyErr == nil {
			confirmed = append(confirmed, keys[i])
			bytes += batch[i].Size
			continue
		}
		failed++
		if failed == 1 {
			err = keyErr
		}
		total.recordPending(batch[i].MarkedForDeletionAt)
	}
	total.ObjectsDeleted += int64(len(confirmed))
	total.BytesDeleted += bytes
	total.ObjectsFailed += int64(failed)
	c.deleted.Add(float64(len(confirmed)))
	c.bytes.Add(float64(bytes))
	c.failed.Add(float64(failed))
	if failed > 0 {
		cause := cmp.Or(context.Cause(bounded), err)
		err = fmt.Errorf("object store: %d of %d objects not confirmed as deleted, first error: %w", failed, len(batch), cause)
	}
	return confirmed, err
}

// removeFileRows asks the control plane to remove the files whose objects were deleted. None of them can be in use
// again, because a file that is marked for deletion stays marked.
func (c *FileCleaner) removeFileRows(ctx context.Context, keys []string, total *CleanTotals) error {
	if len(keys) == 0 {
		return nil
	}
	response, err := c.plane.DeleteFiles(ctx, &ops.DeleteFilesRequest{ObjectKeys: keys})
	if err != nil {
		return fmt.Errorf("removing file metadata: %w", err)
	}
	rejected := slices.DeleteFunc(response.Files, func(f ops.DeletedFile) bool { return f.Error == ops.None })
	forgotten := int64(len(keys) - len(rejected))
	total.FilesForgotten += forgotten
	c.forgotten.Add(float64(forgotten))
	if len(rejected) > 0 {
		return fmt.Errorf("the metadata of %d files was not removed although their objects are deleted, first error: %s: %s",
			len(rejected), rejected[0].ObjectKey, rejected[0].Error)
	}
	return nil
}
