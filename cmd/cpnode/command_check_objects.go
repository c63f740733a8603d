package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/server"
)

// objectsFlags are those of `cpnode check --objects`.
type objectsFlags struct {
	wanted, remove, yes bool
	olderThan           time.Duration
	limit               int
	formerClusters      []string
}

func addObjectsFlags(c *cobra.Command) *objectsFlags {
	f := &objectsFlags{}
	c.Flags().BoolVar(&f.wanted, "objects", false, "compare the object store with the files of a running cluster")
	c.Flags().DurationVar(&f.olderThan, "older-than", purger.OrphanAge, "with --objects: spare younger objects, whose commit may be on its way")
	c.Flags().BoolVar(&f.remove, "delete", false, "with --objects: delete orphans, each behind a fence that refuses a late commit of it")
	c.Flags().StringSliceVar(&f.formerClusters, "former-cluster", nil, "with --objects: id of a cluster that is gone, whose objects can be orphans too")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "with --delete: do not ask")
	c.Flags().IntVar(&f.limit, "limit", pageRows, "with --objects: list at most so many findings, and count them all; 0 = all")
	config.AddObjectStoreFlags(c.Flags())
	return f
}

func (f *objectsFlags) checkArgs(cmd *cobra.Command, args []string) error {
	if !f.wanted {
		return exactly(1, cmd, args)
	}
	switch {
	case len(args) > 0:
		return usagef("--objects looks at a running cluster and takes no %s", args[0])
	case f.olderThan < 0:
		return usagef("--older-than: must be >= 0")
	case f.limit < 0:
		return usagef("--limit: must be >= 0")
	}
	for _, id := range f.formerClusters {
		if !clusterIDText.MatchString(id) {
			return usagef("--former-cluster: %q is no cluster id, which has 32 lower-case hexadecimal digits", id)
		}
	}
	return nil
}

var clusterIDText = regexp.MustCompile(`^[0-9a-f]{32}$`)

// objectsFound is the output of `cpnode check --objects -o json`.
type objectsFound struct {
	Clean         bool            `json:"clean"`
	Findings      []objectFinding `json:"findings"`
	More          int64           `json:"more_findings"`
	Lost          []lostRecords   `json:"lost,omitempty"`           // records of objects that are missing
	OtherClusters []string        `json:"other_clusters,omitempty"` // the first few whose objects were spared

	missing map[string]bool     // keys
	Totals  purger.OrphanTotals `json:"totals"`
}

// objectFinding is a finding, and why it could not be deleted.
type objectFinding struct {
	purger.Finding
	Problem string `json:"problem,omitempty"`
}

// objectsCheck is one comparison, of a store with the files that client knows.
type objectsCheck struct {
	*objectsFlags
	*session
	objects *objectstore.Lazy
	before  time.Time
}

func checkObjects(cmd *cobra.Command, flags *clientFlags, f *objectsFlags) error {
	objects, err := openObjects(cmd)
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // only read, or answered
	return flags.run(cmd, nil, func(_ context.Context, s *session, _ []string) error {
		c := &objectsCheck{f, s, objects, time.Now().Add(-f.olderThan)}
		found, err := c.run()
		if err != nil {
			return err
		}
		return verdict(found.Clean, flags.output.print(cmd, found, func(p *printer) { printObjects(p, found, f) }))
	})
}

// openObjects opens the store that flags, environment and file name.
func openObjects(cmd *cobra.Command) (*objectstore.Lazy, error) {
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err == nil {
		err = l.ValidateObjectStore()
	}
	if err != nil {
		return nil, usageError{err}
	}
	if t := l.ObjectStore.Type; t == server.NoObjectStore || t == objectstore.TypeMemory {
		return nil, usagef("object.store.type: %q holds no objects to look at; name the store as for serve, by flags, environment or --config", t)
	}
	objects, err := l.LazyObjectStore()
	if err != nil {
		return nil, err
	}
	return objects, objects.Ready(cmd.Context())
}

// run compares, and deletes orphans when that was said or is confirmed.
func (c *objectsCheck) run() (*objectsFound, error) {
	if !c.remove {
		return c.compare(false)
	}
	if err := errors.Join(c.refuseEmptyCluster(), c.refuseOtherStore()); err != nil {
		return nil, err
	}
	if c.yes {
		return c.compare(true)
	}
	found, err := c.compare(false)
	if err != nil || found.Totals.Orphans == 0 {
		return found, err
	}
	question := fmt.Sprintf("Delete %s (%s) older than %s that no file of this cluster knows?", counted(found.Totals.Orphans, "object"), size(found.Totals.OrphanBytes), c.olderThan)
	if err := confirmed(c.cmd, false, question); err != nil {
		return nil, err
	}
	return c.compare(true)
}

// refuseEmptyCluster: to a cluster that knows no file every object is an orphan, and most
// likely the wrong cluster was named.
func (c *objectsCheck) refuseEmptyCluster() error {
	page, err := listFiles(c.cmd.Context(), c.Client, "", "", 1)
	if err == nil && len(page.Files) == 0 {
		err = fmt.Errorf("this cluster knows no file, so every object would be deleted: is it the right one? (--endpoints)")
	}
	return err
}

// refuseOtherStore: what another cluster keeps in its store would be orphans too.
func (c *objectsCheck) refuseOtherStore() error {
	const some = 20
	page, err := listFiles(c.cmd.Context(), c.Client, "uploaded", "", some)
	if err != nil || len(page.Files) == 0 {
		return err
	}
	for _, f := range page.Files {
		if _, err := objectstore.GetRange(c.cmd.Context(), c.objects, f.ObjectKey, 0, min(f.Size, 1)); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
	}
	return errOtherStore
}

var errOtherStore = errors.New("no object that this cluster knows is in this store: is it the right one (object.store.*, --config), and the right cluster (--endpoints)?")

func (c *objectsCheck) compare(remove bool) (*objectsFound, error) {
	found := &objectsFound{Findings: []objectFinding{}, missing: map[string]bool{}}
	total, err := c.expected()
	if err != nil {
		return nil, err
	}
	show, began := progressOn(c.cmd.ErrOrStderr()), time.Now()
	defer show("")
	found.Totals, err = purger.FindOrphans(c.cmd.Context(), c.objects, c.Client, purger.OrphanOptions{
		ModifiedBefore: c.before, Delete: remove, FormerClusters: c.formerClusters, Spared: found.spared,
		Found: func(f purger.Finding) { found.add(f, c.limit) },
		Progress: func(t purger.OrphanTotals) {
			if spent := time.Since(began); spent > progressAfter {
				show(progressText(t.Objects+t.Files, total, "objects and files", spent))
			}
		},
	})
	t := found.Totals
	found.Clean = t.Orphans == t.Deleted && t.Missing == 0 && t.SizesDiffer == 0
	if err == nil && t.Missing > 0 && t.Missing < t.Files {
		found.Lost, err = findLost(c.cmd.Context(), c.Client, found.missing)
	}
	return found, err
}

// progressAfter is for how long nobody needs to be told that something goes on.
const progressAfter = 2 * time.Second

// expected is how many objects and files there are to look at, if a person watches: they
// are counted in a fraction of the time that looking at them takes.
func (c *objectsCheck) expected() (total int64, err error) {
	if !isTerminal(c.cmd.ErrOrStderr()) {
		return 0, nil
	}
	if err := c.objects.List(c.cmd.Context(), "", "", func(objectstore.Object) bool { total++; return true }); err != nil {
		return 0, err
	}
	files, err := countFiles(c.cmd.Context(), c.Client)
	return total + files, err
}

// countFiles is the number of files that batches refer to.
func countFiles(ctx context.Context, client *api.Client) (n int64, err error) {
	const rows = 10_000
	for after := ""; ; {
		page, err := client.ListFiles(ctx, &ops.ListFilesRequest{After: after, Limit: rows, State: "uploaded"})
		if err != nil {
			return 0, err
		}
		n += int64(len(page.Files))
		if after = page.Next; after == "" {
			return n, nil
		}
	}
}

// add keeps a finding, up to limit; 0 is all.
func (o *objectsFound) add(f purger.Finding, limit int) {
	if f.Kind == purger.Missing {
		o.missing[f.ObjectKey] = true
	}
	if limit > 0 && len(o.Findings) == limit {
		o.More++
		return
	}
	finding := objectFinding{Finding: f}
	if f.Err != nil {
		finding.Problem = f.Err.Error()
	}
	o.Findings = append(o.Findings, finding)
}

func (o *objectsFound) spared(clusterID string) {
	if len(o.OtherClusters) < keysShown && !slices.Contains(o.OtherClusters, clusterID) {
		o.OtherClusters = append(o.OtherClusters, clusterID)
	}
}

func printObjects(p *printer, found *objectsFound, f *objectsFlags) {
	if len(found.Findings) > 0 {
		for _, o := range found.Findings { // with exact sizes: they may differ by one
			p.row(string(o.Kind), o.ObjectKey, known(o.Size), known(o.FileSize), at(o.ModifiedAt), outcome(o))
		}
		p.table("FOUND", "OBJECT KEY", "SIZE", "FILE SAYS", "MODIFIED", "DONE")
	}
	if found.More > 0 {
		p.linef("and %d more: --limit 0 lists all", found.More)
	}
	t := found.Totals
	p.linef("objects: %d looked at, %d of them younger than %s; %s (%s), %d of them deleted", t.Objects, t.YoungObjects, f.olderThan,
		counted(t.Orphans, "orphan"), size(t.OrphanBytes), t.Deleted)
	if t.OtherClusterObjects > 0 {
		p.linef("spared: %s of other clusters (%s); --former-cluster ID includes those of one that is gone",
			counted(t.OtherClusterObjects, "object"), strings.Join(found.OtherClusters, ", "))
	}
	p.linef("files: %d looked at; %s missing, %d of another size", t.Files, counted(t.Missing, "object"), t.SizesDiffer)
	if t.Missing > 0 && t.Missing == t.Files {
		p.line(errOtherStore.Error())
	}
	printLost(p, found.Lost)
}

func outcome(f objectFinding) string {
	switch {
	case f.Deleted:
		return "deleted"
	case f.Problem != "":
		return "not deleted: " + f.Problem
	}
	return "-"
}
