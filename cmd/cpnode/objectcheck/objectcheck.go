// Package objectcheck compares an object store with the files of a running cluster. It reports orphaned objects,
// missing objects with the records that they held, and sizes that differ, and it can delete the orphans.
package objectcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/highwater"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
)

// Reasons for which deleting orphans is refused: every object would count as one.
var (
	// ErrEmptyCluster: the cluster has no files.
	ErrEmptyCluster = errors.New("this cluster has no files, so every object would be deleted: check --endpoints")
	// ErrOtherStore: the store has none of the cluster's objects.
	ErrOtherStore = errors.New(
		"none of this cluster's objects is in this store: check the store (object.store.*, --config) and the cluster (--endpoints)")
)

const (
	sampledFiles     = 20 // looked up to tell whether the store is the cluster's
	maxOtherClusters = 10
)

// Check is one comparison of a store with a cluster.
type Check struct {
	Client  *api.Client
	Objects objectstore.Store
	// Prefix is the one that Objects prepends to keys. Unless it ends in a slash, only keys that cpnode makes can be orphans.
	Prefix string
	// Location is the bucket or directory and the prefix, in the form of api.ArchiveStatus.Location.
	Location string
	// IsDirectory says that Location is a path, which other machines may know by another name.
	IsDirectory bool
	// ModifiedBefore spares newer objects, whose commit may be in flight.
	ModifiedBefore time.Time
	// FormerClusters are the ids of other clusters whose objects may be orphans too.
	FormerClusters []string
	// MaxFindings bounds Report.Findings; 0 means all.
	MaxFindings int
	// Progress, if set, is called with the number of objects and files examined so far.
	Progress func(examined int64)
}

// Report is the result of a check, and the output of `cpnode check --objects -o json`.
type Report struct {
	Clean         bool                `json:"clean"`
	Findings      []Finding           `json:"findings"`
	More          int64               `json:"more_findings"`
	Lost          []LostRecords       `json:"lost,omitempty"`
	OtherClusters []string            `json:"other_clusters,omitempty"` // the first few whose objects were spared
	Totals        purger.OrphanTotals `json:"totals"`
	// OpenPrefix is the store's prefix if it does not end in a slash. It precedes the key of each finding in the bucket.
	OpenPrefix string `json:"open_prefix,omitempty"`
	// OrphansInDoubt is why the orphans may be needed after all, and cannot be deleted.
	OrphansInDoubt string `json:"orphans_in_doubt,omitempty"`
	// Tables has the Iceberg tables that are not dropped.
	Tables []TableReport `json:"tables,omitempty"`
}

// Finding is one discrepancy, with the reason if an orphan could not be deleted.
type Finding struct {
	purger.Finding
	Problem string `json:"problem,omitempty"`
}

// Compare runs the check and changes nothing.
func (c *Check) Compare(ctx context.Context) (*Report, error) { return c.run(ctx, false) }

// DeleteOrphans runs the check and deletes the orphans. Call SafeToDelete first, and that of a comparison.
func (c *Check) DeleteOrphans(ctx context.Context) (*Report, error) { return c.run(ctx, true) }

// SafeToDelete returns ErrEmptyCluster or ErrOtherStore if store and cluster seem not to belong together. It also fails
// if another cluster owns the prefix, which an ended cluster may not know yet, and if the archive does not
// confirm that the cluster's state is the newest.
func (c *Check) SafeToDelete(ctx context.Context) error {
	status, err := c.Client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	if by, err := archive.EndedBy(ctx, c.Objects, status.ClusterID); by != "" || err != nil {
		return cmp.Or(err, fmt.Errorf("this cluster has ended: run the check against cluster %s, which owns the prefix", by))
	}
	if owner := status.Archive.Owner; owner != "" && status.Archive.State != "owner" {
		return fmt.Errorf("cluster %s owns this prefix, so this cluster deletes nothing: run cpnode archive claim first", owner)
	}
	if until := status.Archive.InheritedHoldUntil; until != 0 {
		return fmt.Errorf("a backup from before the restore holds objects until %s, and the objects of later backups look like "+
			"orphans: wait until then, or end all holds with cpnode files release", time.UnixMilli(until).UTC().Format(time.RFC3339))
	}
	if err := c.checkHistory(ctx); err != nil {
		return inDoubt(err.Error())
	}
	page, err := listing.Files(ctx, c.Client, "", "", 1)
	if err != nil {
		return err
	}
	if len(page.Files) == 0 {
		return ErrEmptyCluster
	}
	if page, err = listing.Files(ctx, c.Client, "uploaded", "", sampledFiles); err != nil || len(page.Files) == 0 {
		return err
	}
	for _, f := range page.Files {
		if _, err := objectstore.GetRange(ctx, c.Objects, f.ObjectKey, 0, min(f.Size, 1)); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
	}
	return ErrOtherStore
}

// SafeToDelete returns why the orphans of a comparison must stay, or nil.
func (r *Report) SafeToDelete() error {
	if r.OrphansInDoubt != "" {
		return inDoubt(r.OrphansInDoubt)
	}
	return nil
}

func inDoubt(reason string) error {
	return errors.New("nothing is deleted, because objects that look orphaned may be needed: " + reason)
}

// checkHistory returns why the cluster's state may lack files that the archive, or a copy of the cluster or of its store, has.
func (c *Check) checkHistory(ctx context.Context) error {
	status, err := c.Client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	if a := status.Archive; a.State == "owner" && a.Problem != "" && !a.Disabled {
		return errors.New(a.Problem)
	}
	if err := c.checkNodesStore(ctx, status); err != nil {
		return err
	}
	if err := highwater.CheckVerdict(ctx, c.Objects, status.ClusterID); err != nil {
		return err
	}
	return archive.CheckHistory(ctx, c.Objects, status.ClusterID, func() (uint64, error) {
		var info api.Info
		_, err := c.Client.ListFiles(ctx, &ops.ListFilesRequest{Limit: 1}, api.Observe(&info))
		return info.AppliedIndex, err
	})
}

// Count returns how many objects and files a check will examine. It takes a fraction of the check's time.
func (c *Check) Count(ctx context.Context) (n int64, err error) {
	if err := c.Objects.List(ctx, "", "", func(objectstore.Object) bool { n++; return true }); err != nil {
		return 0, err
	}
	const rows = 10_000
	for after := ""; ; {
		page, err := c.Client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: rows, State: "uploaded"})
		if err != nil {
			return 0, err
		}
		n += int64(len(page.Files))
		if after = page.Next; after == "" {
			return n, nil
		}
	}
}

func (c *Check) run(ctx context.Context, deleteOrphans bool) (r *Report, err error) {
	former, err := c.formerClusters(ctx)
	if err != nil {
		return nil, err
	}
	r, missing := &Report{Findings: []Finding{}}, map[string]bool{}
	if !strings.HasSuffix(c.Prefix, "/") {
		r.OpenPrefix = c.Prefix
	}
	r.Totals, err = purger.FindOrphans(ctx, c.Objects, c.Client, purger.OrphanOptions{
		ModifiedBefore: c.ModifiedBefore, Delete: deleteOrphans, FormerClusters: former, Spared: r.addOtherCluster,
		OpenPrefix: r.OpenPrefix != "",
		Found: func(f purger.Finding) {
			if f.Kind == purger.Missing {
				missing[f.ObjectKey] = true
			}
			r.add(f, c.MaxFindings)
		},
		Progress: func(t purger.OrphanTotals) {
			if c.Progress != nil {
				c.Progress(t.Objects + t.Files)
			}
		},
	})
	t := r.Totals
	r.Clean = t.Orphans == t.Deleted && t.Missing == 0 && t.SizesDiffer == 0
	if err == nil && t.Orphans > t.Deleted {
		if doubt := cmp.Or(c.checkHistory(ctx), c.checkComplete(t)); doubt != nil {
			r.OrphansInDoubt = doubt.Error()
		}
	}
	if err == nil && t.Missing > 0 && t.Missing < t.Files {
		r.Lost, err = findLost(ctx, c.Client, missing)
	}
	if err == nil {
		err = c.checkTables(ctx, r)
	}
	return r, err
}

// formerClusters adds the clusters that the current owner has ended. What they wrote after the restored entry is
// orphaned.
func (c *Check) formerClusters(ctx context.Context) ([]string, error) {
	status, err := c.Client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil || status.Archive.State != "owner" {
		return c.FormerClusters, err
	}
	owners, err := archive.Owners(ctx, c.Objects)
	if err != nil || len(owners) == 0 || owners[len(owners)-1].ClusterID != status.ClusterID {
		return c.FormerClusters, err
	}
	former := slices.Clone(c.FormerClusters)
	for _, o := range owners[:len(owners)-1] {
		by, err := archive.EndedBy(ctx, c.Objects, o.ClusterID)
		if err != nil {
			return nil, err
		}
		if by != "" {
			former = append(former, o.ClusterID)
		}
	}
	return former, nil
}

func (r *Report) add(f purger.Finding, limit int) {
	if limit > 0 && len(r.Findings) == limit {
		r.More++
		return
	}
	finding := Finding{Finding: f}
	if f.Err != nil {
		finding.Problem = f.Err.Error()
	}
	r.Findings = append(r.Findings, finding)
}

func (r *Report) addOtherCluster(id string) {
	if len(r.OtherClusters) < maxOtherClusters && !slices.Contains(r.OtherClusters, id) {
		r.OtherClusters = append(r.OtherClusters, id)
	}
}
