package purger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/scratchkey"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// FileIndex is what FindOrphans needs of the control plane. Both *api.Embedded and
// *api.Client are one.
type FileIndex interface {
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

var (
	_ FileIndex = (*api.Embedded)(nil)
	_ FileIndex = (*api.Client)(nil)
)

// OrphanOptions say what FindOrphans does.
type OrphanOptions struct {
	// ModifiedBefore spares younger objects, whose commit may be on its way: a day ago is
	// a good choice.
	ModifiedBefore time.Time
	// Delete deletes orphans, each after a fence that refuses a commit of its key from
	// then on.
	Delete bool
	// FormerClusters are the ids of clusters that are gone, such as the one that this was
	// restored from. Their objects are orphans too unless a file knows them.
	FormerClusters []string
	// OpenPrefix says that the store's prefix does not end in a slash, so that it also matches its neighbours: img matches
	// img3/photo.png. Then only the keys that cpnode makes can be orphans, and other unknown objects are Foreign.
	OpenPrefix bool
	// Spared is told the cluster id of each object that is left to another cluster; nil for nobody.
	Spared func(clusterID string)
	// Found is told of each finding, one at a time; nil for nobody.
	Found func(Finding)
	// Progress is told how far it is, after each page; nil for nobody.
	Progress func(OrphanTotals)
}

// FindingKind says what is wrong with an object.
type FindingKind string

// The kinds of findings.
const (
	// Orphan: no file knows the object.
	Orphan FindingKind = "orphan"
	// Missing: batches refer to a file whose object is not there.
	Missing FindingKind = "missing"
	// SizeDiffers: the object is not as large as its file says.
	SizeDiffers FindingKind = "size_differs"
	// Foreign: no file knows the object, but it may be a neighbour's. See OrphanOptions.OpenPrefix.
	Foreign FindingKind = "foreign"
)

// Finding is one object that is not as it should be.
type Finding struct {
	Kind       FindingKind `json:"kind" doc:"orphan, missing, size_differs or foreign."`
	ObjectKey  string      `json:"object_key"`
	Size       int64       `json:"size" doc:"Size of the object in bytes; -1 if it is missing."`
	FileSize   int64       `json:"file_size" doc:"Size recorded in the file metadata; -1 for an orphan."`
	ModifiedAt int64       `json:"modified_at" doc:"Modification time of the object, Unix ms; -1 if it is missing."`
	Deleted    bool        `json:"deleted" doc:"The orphan's object was deleted."`
	// Err is why an orphan that was to be deleted was not.
	Err error `json:"-"`
}

// OrphanTotals count what was looked at and found.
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
	orphanPage  = 1000 // objects or files that are held at a time
	orphanCalls = 16   // questions under way at a time
)

// FindOrphans compares the objects of a store with the files of the control plane: first
// each object is looked up among the files, then each file that batches refer to among
// the objects. It holds one page of either at a time. What is committed, deleted or
// cleaned meanwhile is no finding. It ends at the first question that is not answered,
// with the totals so far; an object that could not be deleted is a Finding with Err.
//
// An object whose key names another cluster is no orphan, nor is one of any archive, or below
// a prefix that another cluster has claimed. This cluster's id is asked of an index that has
// ClusterStatus; to any other, every id is another's. All else that the store holds counts as
// orphans: see objectstore.WithPrefix.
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

// finder is one comparison under way.
type finder struct {
	OrphanOptions
	objects objectstore.Store
	index   FileIndex
	totals  OrphanTotals

	clusterID  string            // once a key has named a cluster
	neighbours map[string]string // the owners of prefixes below this cluster's, by prefix
}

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

// each asks fn about each item, several at a time, and returns the answers in order.
func each[Item, Answer any](ctx context.Context, items []Item, fn func(context.Context, Item) (Answer, error)) ([]Answer, error) {
	answers := make([]Answer, len(items))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(orphanCalls)
	for i, item := range items {
		group.Go(func() (err error) {
			answers[i], err = fn(ctx, item)
			return err
		})
	}
	return answers, group.Wait()
}

// lookUpObjects finds the orphans.
func (f *finder) lookUpObjects(ctx context.Context) error {
	var page []objectstore.Object
	var failed error
	flush := func() bool {
		failed = f.lookUpPage(ctx, page)
		page = page[:0]
		return failed == nil
	}
	err := f.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if ops.InAnyArchive(o.Key) {
			return true
		}
		f.totals.Objects++
		var owner string
		switch owner, failed = f.otherOwner(ctx, o.Key); {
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
		return len(page) < orphanPage || flush()
	})
	if err != nil {
		return fmt.Errorf("listing objects: %w", err)
	}
	if failed == nil {
		flush()
	}
	return failed
}

func (f *finder) lookUpPage(ctx context.Context, page []objectstore.Object) error {
	found, err := each(ctx, page, f.lookUpObject)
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

// addUnknown counts an object that no file knows.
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

// lookUpObject is the finding for an object that no file knows. When orphans are to be
// deleted, the same question fences the key.
func (f *finder) lookUpObject(ctx context.Context, o objectstore.Object) (*Finding, error) {
	finding := &Finding{Kind: Orphan, ObjectKey: o.Key, Size: o.Size, FileSize: -1, ModifiedAt: o.ModifiedAt.UnixMilli()}
	if f.OpenPrefix && !ops.IsBrokerKey(strings.TrimSuffix(o.Key, scratchkey.Suffix)) {
		finding.Kind = Foreign
	}
	fence := f.Delete && finding.Kind == Orphan
	answer, err := f.index.IsSafeToDeleteFile(ctx, &ops.IsSafeToDeleteFileRequest{ObjectKey: o.Key, Fence: fence})
	if errors.Is(err, &ops.Error{Code: ops.InvalidRequest}) { // not a key that a file can have, nor a fence
		finding.Err = err
		return finding, nil
	}
	if err != nil || !answer.Safe {
		return nil, err
	}
	// Its file may have been cleaned since it was listed, and forgotten before the question.
	if _, err := f.objects.Stat(ctx, o.Key); err != nil {
		if errors.Is(err, objectstore.ErrNotFound) {
			err = nil
		}
		return nil, err
	}
	return finding, nil
}

// deleteOrphans deletes the objects of those that were fenced.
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

// lookUpFiles finds objects that are missing, and sizes that differ.
func (f *finder) lookUpFiles(ctx context.Context) error {
	for after := ""; ; {
		page, err := f.index.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: orphanPage, State: uploaded})
		if err != nil {
			return fmt.Errorf("listing files: %w", err)
		}
		found, err := each(ctx, page.Files, f.lookUpFile)
		if err != nil {
			return fmt.Errorf("looking up files among the objects: %w", err)
		}
		f.totals.Files += int64(len(page.Files))
		for _, finding := range found {
			f.foundOfFile(finding)
		}
		f.Progress(f.totals)
		if after = page.Next; after == "" {
			return nil
		}
	}
}

// uploaded is the state of files that batches refer to.
const uploaded = "uploaded"

func (f *finder) foundOfFile(finding *Finding) {
	if finding == nil {
		return
	}
	if finding.Kind == Missing {
		f.totals.Missing++
	} else {
		f.totals.SizesDiffer++
	}
	f.Found(*finding)
}

// lookUpFile is the finding for a file whose object is not as the file says.
func (f *finder) lookUpFile(ctx context.Context, file ops.FileInfo) (*Finding, error) {
	o, err := f.objects.Stat(ctx, file.ObjectKey)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		still, err := f.stillUploaded(ctx, file)
		if err != nil || !still {
			return nil, err
		}
		return &Finding{Kind: Missing, ObjectKey: file.ObjectKey, Size: -1, FileSize: file.Size, ModifiedAt: -1}, nil
	case err != nil:
		return nil, err
	case o.Size != file.Size:
		return &Finding{Kind: SizeDiffers, ObjectKey: file.ObjectKey, Size: o.Size, FileSize: file.Size, ModifiedAt: o.ModifiedAt.UnixMilli()}, nil
	}
	return nil, nil
}

// stillUploaded says whether batches refer to the file after its object was not found.
// If not, it may have been cleaned since it was listed.
func (f *finder) stillUploaded(ctx context.Context, file ops.FileInfo) (bool, error) {
	page, err := f.index.ListFiles(ctx, &ops.ListFilesRequest{After: strconv.FormatInt(file.FileID-1, 10), Limit: 1})
	if err != nil {
		return false, err
	}
	return len(page.Files) > 0 && page.Files[0].FileID == file.FileID && page.Files[0].State == uploaded, nil
}
