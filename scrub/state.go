package scrub

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane holds the control plane queries that report which objects a running cluster needs.
type Plane interface {
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
	ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error)
	FindBatchesInFile(context.Context, *ops.FindBatchesInFileRequest, ...api.Option) (*ops.FindBatchesInFileResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
}

// Cluster gives access to a running cluster's state, and to the stores holding the cluster's objects and tables.
type Cluster struct {
	Plane  Plane
	Place  walk.Place
	Tables walk.Tables

	// omitsDroppedTables ignores tables in the trash. Dropping a table is the remedy for lost table files, so the drop must clear the
	// alert.
	omitsDroppedTables bool
	// lastTable, if not nil, caches the files of the last table version walked alone. Repairing one table file needs the list four times.
	lastTable *atomic.Pointer[tableFiles]
	// listed, if not nil, is the leader's list of findings.
	listed *list
}

// tableFiles lists all files of one table version.
type tableFiles struct {
	folder, metadata string
	files            *walk.Listing
}

const filesPerPage = 10_000

// eachObject visits every data object that the state needs.
func (c *Cluster) eachObject(ctx context.Context, visit func(walk.Need) error) error {
	request := &ops.ListFilesRequest{State: store.FileUploaded.String(), Limit: filesPerPage}
	for {
		page, err := c.Plane.ListFiles(ctx, request)
		if err != nil {
			return err
		}
		for _, f := range page.Files {
			if err := visit(walk.Need{Key: f.ObjectKey, Size: f.Size, FileID: uint64(f.FileID)}); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		request.After = page.Next
	}
}

// listTables returns the tables that have files, with the fields that package walk needs to enumerate the files. Tables being purged are
// omitted, and so are dropped tables if omitsDroppedTables is set. listTables fails if a table is in a separate store that is not
// configured.
func (c *Cluster) listTables(ctx context.Context) (all []*store.Table, _ error) {
	listed, err := c.Plane.ListTables(ctx, &ops.ListTablesRequest{})
	if err != nil {
		return nil, err
	}
	for _, t := range listed.Tables {
		isOmitted := t.State == ops.TablePurging || (t.State == ops.TableDropped && c.omitsDroppedTables)
		if t.Version == 0 || isOmitted {
			continue
		}
		isInOtherStore := !strings.HasSuffix(t.Location, walk.TablesPrefix+t.Folder)
		if isInOtherStore && c.Place.OwnTables == nil {
			return nil, fmt.Errorf("table %s is stored in %s: set table.store.url as the cluster has it", t.Name, t.Location)
		}
		all = append(all, &store.Table{Name: t.Name, Folder: t.Folder, Location: t.Location, Metadata: t.Metadata, Damage: t.Damage})
	}
	return all, nil
}

// folderOf returns the table directory of a table file's key, or "" for any other key.
func folderOf(key string) string {
	path, isOfTable := strings.CutPrefix(key, walk.TablesPrefix)
	if !isOfTable {
		return ""
	}
	folder, _, _ := strings.Cut(path, "/")
	return folder
}

// stillNeeded returns the findings whose objects the state still refers to. The cluster deletes all other objects, so their absence is
// not a loss, and they must not be restored.
func (c *Cluster) stillNeeded(ctx context.Context, all []Finding) (needed []Finding, _ error) {
	files, err := c.filesOfTables(ctx, all)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		// A table file is needed if the table's current version lists the file. A data object is checked by its file ID instead.
		_, isNeeded := files.Find(f.ObjectKey)
		if f.FileID != 0 {
			isNeeded, err = c.needsObject(ctx, f.FileID)
		}
		if err != nil {
			return nil, err
		}
		if isNeeded {
			needed = append(needed, f)
		}
	}
	return needed, nil
}

// needsObject reports whether the file with the given ID exists in the state, and is not marked for deletion.
func (c *Cluster) needsObject(ctx context.Context, id uint64) (bool, error) {
	// List the first file whose ID is at least id.
	page, err := c.Plane.ListFiles(ctx, &ops.ListFilesRequest{After: strconv.FormatUint(id-1, 10), Limit: 1})
	if err != nil || len(page.Files) == 0 {
		return false, err
	}
	return page.Files[0].FileID == int64(id) && page.Files[0].State == store.FileUploaded.String(), nil
}

// filesOfTables returns the files of the current version of every Iceberg table with a finding.
func (c *Cluster) filesOfTables(ctx context.Context, findings []Finding) (*walk.Listing, error) {
	folders := map[string]bool{}
	for _, f := range findings {
		if f.FileID == 0 {
			folders[folderOf(f.ObjectKey)] = true
		}
	}
	if len(folders) == 0 {
		return walk.NewListing(), nil
	}
	all, err := c.listTables(ctx)
	if err != nil {
		return nil, err
	}
	return c.filesOf(ctx, slices.DeleteFunc(all, func(t *store.Table) bool { return !folders[t.Folder] }), findings)
}

// findTableFile returns the table file with the given key. isNeeded is false if the table's current version does not refer to the file.
func (c *Cluster) findTableFile(ctx context.Context, key string) (_ walk.Need, isNeeded bool, _ error) {
	all, err := c.listTables(ctx)
	at := slices.IndexFunc(all, func(t *store.Table) bool { return t.Folder == folderOf(key) })
	if at < 0 {
		return walk.Need{}, false, err
	}
	files, err := c.filesOf(ctx, all[at:at+1], nil)
	if err != nil {
		return walk.Need{}, false, err
	}
	file, isNeeded := files.Find(key)
	return walk.Need{Key: key, Size: file.Size, Table: all[at]}, isNeeded, nil
}

// filesOf returns the keys and sizes of all files of the given tables. The result for a single table is cached in lastTable. known holds
// findings whose unreadable files walkTables does not download again.
func (c *Cluster) filesOf(ctx context.Context, tables []*store.Table, known []Finding) (*walk.Listing, error) {
	mayCache := c.lastTable != nil && len(tables) == 1
	if mayCache {
		last := c.lastTable.Load()
		if last != nil && last.folder == tables[0].Folder && last.metadata == tables[0].Metadata {
			return last.files, nil
		}
	}
	files := walk.NewListing()
	isComplete, err := c.walkTables(ctx, tables, known, func(n walk.Need) { files.Add(objectstore.Object{Key: n.Key, Size: n.Size}) })
	if mayCache && isComplete && err == nil {
		c.lastTable.Store(&tableFiles{tables[0].Folder, tables[0].Metadata, files})
	}
	return files, err
}

// walkTables calls visit concurrently for each file of the given tables. isComplete is false if a metadata file, manifest list or manifest
// cannot be read. A file that is unreadable according to the known findings or the leader's list is not downloaded again, because a
// download that hangs takes over half a minute to diagnose.
func (c *Cluster) walkTables(
	ctx context.Context, tables []*store.Table, known []Finding, visit func(walk.Need),
) (isComplete bool, _ error) {
	if c.listed != nil {
		known = slices.Concat(known, c.listed.snapshot().Findings)
	}
	w := walk.New(ctx, c.Tables, c.Place, visit)
	w.Unreadable = map[string]bool{}
	for _, f := range known {
		if f.Kind == string(walk.Unreadable) {
			w.Unreadable[f.ObjectKey] = true
		}
	}
	for _, t := range tables {
		_ = w.AddVersion(walk.Version{Table: t}) // Wait returns the cause
	}
	partial, err := w.Wait()
	return len(partial) == 0, cmp.Or(err, ctx.Err())
}

// rowsOf returns the rows that refer to a file, which give the partition, offsets and byte range of the records in the file's object.
func (c *Cluster) rowsOf(ctx context.Context, fileID uint64) ([]ops.BatchInFile, error) {
	found, err := c.Plane.FindBatchesInFile(ctx, &ops.FindBatchesInFileRequest{FileID: int64(fileID)})
	if err != nil {
		return nil, err
	}
	return found.Batches, nil
}

// nameTopics fills in the topic name of each range from the topic ID. The topics may be in the trash.
func (c *Cluster) nameTopics(ctx context.Context, ranges []api.RecordRange) error {
	names := map[store.TopicID]string{}
	for i, r := range ranges {
		if names[r.TopicID] == "" {
			topic, err := c.Plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: r.TopicID})
			if err != nil {
				return err
			}
			names[r.TopicID] = cmp.Or(topic.TopicName, r.TopicID.String())
		}
		ranges[i].TopicName = names[r.TopicID]
	}
	return nil
}
