package purger

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/storeio/scratchkey"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// FileIndex is the part of the control plane that FindOrphans uses. *api.Embedded and *api.Client implement it.
type FileIndex interface {
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
}

var (
	_ FileIndex = (*api.Embedded)(nil)
	_ FileIndex = (*api.Client)(nil)
)

// OrphanOptions configures FindOrphans.
type OrphanOptions struct {
	// ModifiedBefore excludes younger objects, whose commit may still be in progress. A day ago is a good choice.
	ModifiedBefore time.Time
	// Delete makes FindOrphans delete the orphans. It first fences each key, so that a later commit of the key is
	// rejected.
	Delete bool
	// FormerClusters are the ids of clusters that no longer exist, such as the one that this cluster was restored from.
	// Their objects are orphans too, unless this cluster has a file for them.
	FormerClusters []string
	// OpenPrefix says that the store's prefix does not end in a slash, so that it also matches its neighbours: img matches
	// img3/photo.png. Then only the keys that cpnode makes can be orphans, and other unknown objects are Foreign.
	OpenPrefix bool
	// Spared, if not nil, is called with the owner's cluster id for each object that is skipped as another cluster's.
	Spared func(clusterID string)
	// Found, if not nil, is called for each finding. The calls are not concurrent.
	Found func(Finding)
	// Progress, if not nil, is called with the totals so far after each page.
	Progress func(OrphanTotals)
}

// FindingKind says what is wrong with an object.
type FindingKind string

// The kinds of findings.
const (
	// Orphan means that the control plane has no file for the object.
	Orphan FindingKind = "orphan"
	// Missing means that batches refer to a file whose object is not in the bucket. The store may still serve it from a replica.
	Missing FindingKind = "missing"
	// SizeDiffers means that the object's size is not the size recorded for its file.
	SizeDiffers FindingKind = "size_differs"
	// Foreign means that the object has no file, but may belong to a neighbouring prefix. See OrphanOptions.OpenPrefix.
	Foreign FindingKind = "foreign"
)

// Finding is one mismatch between the object store and the control plane.
type Finding struct {
	Kind       FindingKind `json:"kind" doc:"orphan, missing, size_differs or foreign."`
	ObjectKey  string      `json:"object_key"`
	Size       int64       `json:"size" doc:"Size of the object in bytes; -1 if it is missing."`
	FileSize   int64       `json:"file_size" doc:"Size recorded in the file metadata; -1 for an orphan."`
	ModifiedAt int64       `json:"modified_at" doc:"Modification time of the object, Unix ms; -1 if it is missing."`
	Deleted    bool        `json:"deleted" doc:"The orphan's object was deleted."`
	// Err is the reason why an orphan could not be deleted.
	Err error `json:"-"`
}

// OrphanTotals counts what FindOrphans examined and found.
type OrphanTotals struct {
	Objects             int64 `json:"objects" doc:"Objects examined."`
	Files               int64 `json:"files" doc:"Files examined, of those referenced by batches."`
	Orphans             int64 `json:"orphans"`
	OrphanBytes         int64 `json:"orphan_bytes"`
	Deleted             int64 `json:"deleted" doc:"Orphans that were deleted."`
	Missing             int64 `json:"missing" doc:"Files whose object is missing."`
	SizesDiffer         int64 `json:"sizes_differ"`
	YoungObjects        int64 `json:"young_objects" doc:"Objects skipped because of their age."`
	OtherClusterObjects int64 `json:"other_cluster_objects,omitzero" doc:"Objects skipped because their keys belong to another cluster."`
	ForeignObjects      int64 `json:"foreign_objects,omitzero" doc:"Objects skipped because they may belong to a neighbour of the prefix."`
}

const (
	orphanPageSize       = 1000 // objects or files that are held in memory at a time
	maxConcurrentLookups = 16
)

// tableFileKey matches the files of Iceberg tables, which their own sweeper deletes. table.store.url may lie below the prefix.
var tableFileKey = regexp.MustCompile(`-[0-9a-f]{32}/(metadata|data/[0-9-]+)/[0-9]+-[0-9]+-[0-9a-f]{32}-[^/]+$`)

// FindOrphans compares the objects of a store with the files of the control plane. It first looks up each object among
// the files, one page at a time, and then each file that has batches in a listing of the objects. Concurrent commits, deletions
// and cleaning cause no false findings. It stops at the first failed lookup and returns the totals so far. An object
// that could not be deleted is reported as a Finding with Err.
//
// An object is never an orphan if its key names another cluster, lies in an archive or a table, or lies below a prefix that
// another cluster has claimed. Any other object without a file is an orphan, so a shared bucket needs objectstore.WithPrefix.
func FindOrphans(ctx context.Context, objects objectstore.Store, index FileIndex, options OrphanOptions) (OrphanTotals, error) {
	f := newFinder(objects, index, options)
	err := f.findNeighbours(ctx)
	if err == nil {
		err = f.lookUpObjects(ctx)
	}
	if err == nil {
		err = f.lookUpFiles(ctx)
	}
	return f.totals, err
}

// finder is the state of one comparison between the object store and the control plane.
type finder struct {
	OrphanOptions
	objects objectstore.Store
	index   FileIndex
	totals  OrphanTotals

	clusterID  string            // read when the first key names a cluster
	neighbours map[string]string // the owners of prefixes below this cluster's, by prefix
}

// newFinder returns a finder in which the callbacks that options leaves nil do nothing.
func newFinder(objects objectstore.Store, index FileIndex, options OrphanOptions) *finder {
	f := &finder{objects: objects, index: index, OrphanOptions: options}
	if f.Found == nil {
		f.Found = func(Finding) {}
	}
	if f.Spared == nil {
		f.Spared = func(string) {}
	}
	if f.Progress == nil {
		f.Progress = func(OrphanTotals) {}
	}
	return f
}

// mapConcurrently calls fn for each item, at most maxConcurrentLookups at a time, and returns the results in the order of
// the items. The first error cancels the other calls.
func mapConcurrently[Item, Result any](
	ctx context.Context, items []Item, fn func(context.Context, Item) (Result, error),
) ([]Result, error) {
	results := make([]Result, len(items))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentLookups)
	for i, item := range items {
		group.Go(func() (err error) {
			results[i], err = fn(ctx, item)
			return err
		})
	}
	return results, group.Wait()
}

// lookUpObjects finds the orphans. It lists the store, skips objects that are archived, too young or another cluster's,
// and looks up the others page by page.
func (f *finder) lookUpObjects(ctx context.Context) error {
	var page []objectstore.Object
	var failed error
	flush := func() bool {
		failed = f.lookUpPage(ctx, page)
		page = page[:0]
		return failed == nil
	}
	err := f.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if ops.InAnyArchive(o.Key) || tableFileKey.MatchString(o.Key) {
			return true
		}
		f.totals.Objects++
		var owner string
		owner, failed = f.otherOwner(ctx, o.Key)
		switch {
		case failed != nil:
			return false
		case owner != "":
			f.totals.OtherClusterObjects++
			f.Spared(owner)
		case !o.ModifiedAt.Before(f.ModifiedBefore):
			f.totals.YoungObjects++
		default:
			page = append(page, o)
		}
		return len(page) < orphanPageSize || flush()
	})
	if err != nil {
		return fmt.Errorf("listing objects: %w", err)
	}
	if failed == nil {
		flush()
	}
	return failed
}

// lookUpPage reports the objects of a page that have no file, after deleting them if Delete is set.
func (f *finder) lookUpPage(ctx context.Context, page []objectstore.Object) error {
	found, err := mapConcurrently(ctx, page, f.lookUpObject)
	if err != nil {
		return fmt.Errorf("looking up objects among the files: %w", err)
	}
	orphans := slices.DeleteFunc(found, func(o *Finding) bool { return o == nil })
	f.deleteOrphans(ctx, orphans)
	for _, o := range orphans {
		f.totals.addUnknown(o)
		f.Found(*o)
	}
	f.Progress(f.totals)
	return nil
}

// addUnknown counts an object that has no file.
func (t *OrphanTotals) addUnknown(o *Finding) {
	if o.Kind == Foreign {
		t.ForeignObjects++
		return
	}
	t.Orphans++
	t.OrphanBytes += o.Size
	if o.Deleted {
		t.Deleted++
	}
}

// lookUpObject returns a finding if the object has no file, and nil otherwise. If orphans are to be deleted, the same
// request fences the key, so no commit can slip in between the check and the deletion.
func (f *finder) lookUpObject(ctx context.Context, o objectstore.Object) (*Finding, error) {
	finding := &Finding{Kind: Orphan, ObjectKey: o.Key, Size: o.Size, FileSize: -1, ModifiedAt: o.ModifiedAt.UnixMilli()}
	if f.OpenPrefix && !ops.IsBrokerKey(strings.TrimSuffix(o.Key, scratchkey.Suffix)) {
		finding.Kind = Foreign
	}
	fence := f.Delete && finding.Kind == Orphan
	response, err := f.index.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: o.Key, Fence: fence})
	if errors.Is(err, &ops.Error{Code: ops.InvalidRequest}) { // no file can have such a key, and it cannot be fenced
		finding.Err = err
		return finding, nil
	}
	if err != nil || !response.Safe {
		return nil, err
	}
	// The object may have had a file when it was listed, and the cleaner may have removed both since. Only an object
	// that still exists is an orphan.
	if _, err := f.objects.Stat(ctx, o.Key); err != nil {
		if errors.Is(err, objectstore.ErrNotFound) {
			err = nil
		}
		return nil, err
	}
	return finding, nil
}

// deleteOrphans deletes the objects of the orphans whose keys were fenced, and records each outcome in its finding.
func (f *finder) deleteOrphans(ctx context.Context, orphans []*Finding) {
	if !f.Delete {
		return
	}
	var fenced []*Finding
	var keys []string
	for _, o := range orphans {
		if o.Kind == Orphan && o.Err == nil {
			fenced = append(fenced, o)
			keys = append(keys, o.ObjectKey)
		}
	}
	for i, err := range f.objects.Delete(ctx, keys) {
		fenced[i].Deleted = err == nil
		fenced[i].Err = err
	}
}
