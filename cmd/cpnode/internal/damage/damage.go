// Package damage has what the commands that look for damage in an object store have in common.
package damage

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/tables"
)

const progressInterval = 200 * time.Millisecond

// Progress returns a function that shows a count on a terminal, and is safe for concurrent use.
func Progress(cmd *cobra.Command) (show func(examined int64), end func()) {
	line := output.ProgressOn(cmd.ErrOrStderr())
	var mu sync.Mutex
	shownAt := time.Now()
	show = func(examined int64) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(shownAt) >= progressInterval {
			shownAt = time.Now()
			line(fmt.Sprintf("examined %d objects and files", examined))
		}
	}
	return show, func() { line("") }
}

// Target is a running cluster with its stores.
type Target struct {
	scrub.Survey
	Status   *api.ClusterStatusResponse
	Location string
	// HasRepairCopy means that the command's configuration has repair.copy.url or repair.copy.config.
	HasRepairCopy bool

	session     *connection.Session
	stores      []objectstore.Store
	endProgress func()
}

// AddFlags adds those that Open reads.
func AddFlags(c *cobra.Command) {
	config.AddObjectStoreFlags(c.Flags())
	c.Flags().Bool(readDataFlag, false, "download all objects to find corruption, instead of only the objects that cluster status lists")
}

const readDataFlag = "read-data"

// Open opens the stores that a command's flags name, and makes sure that they are those of its cluster.
func Open(ctx context.Context, s *connection.Session, keys []string) (*Target, error) {
	l, err := settings.LoadStore(s.Cmd)
	if err != nil {
		return nil, err
	}
	t := &Target{session: s, HasRepairCopy: l.RepairCopyURL != "" || l.RepairCopyFile != ""}
	t.Survey = scrub.Survey{Plane: s.Client, Keys: keys}
	t.Tables = walk.Tables{EachFile: tables.EachSizedFile, CheckFile: tables.CheckFile}
	t.Place.AcceptsAnyWitness = true
	t.ReadsAll, _ = s.Cmd.Flags().GetBool(readDataFlag) // AddFlags has defined it
	show, end := Progress(s.Cmd)
	t.Progress = func(totals *walk.Totals) { show(totals.Needs.Load()) }
	t.endProgress = end
	if err := t.open(ctx, l); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func (t *Target) open(ctx context.Context, l *config.Loaded) (err error) {
	t.Place.Objects, err = settings.OpenLoadedStore(ctx, l)
	if t.Place.Objects != nil {
		t.stores = append(t.stores, t.Place.Objects)
	}
	if err != nil {
		return err
	}
	own, err := l.LazyTableStore()
	if err != nil {
		return err
	}
	if own != nil {
		t.Place.OwnTables = own
		t.stores = append(t.stores, own)
	}
	t.Status, err = t.session.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	t.ClusterID = t.Status.ClusterID
	t.Objects = t.Status.Objects
	t.Location = storelocation.Of(l.ObjectStore)
	return t.checkIsOwn(ctx, t.Location)
}

const cure = "specify the nodes' object.store.* settings, for example with --config"

// checkIsOwn keeps a command from mending another store, and then reporting that the cluster is sound.
func (t *Target) checkIsOwn(ctx context.Context, location string) error {
	switch a := t.Status.Archive; {
	case a.Owner != "" && a.State != "owner", a.State == "restored":
		return fmt.Errorf("this cluster does not own its object store prefix (it is %s), so nothing is changed there", a.State)
	case a.State != "owner":
		return nil // it has no claim that could show anything
	}
	owners, err := archive.Owners(ctx, t.Place.Objects)
	if err != nil {
		return err
	}
	if len(owners) == 0 || owners[len(owners)-1].ClusterID != t.ClusterID {
		return fmt.Errorf("%s does not contain the claim of cluster %s: %s; if the bucket was emptied, first run %s archive claim --force",
			location, t.ClusterID, cure, cli.Program)
	}
	isCopy, err := archive.IsCopy(ctx, t.Place.Objects, owners, t.ClusterID)
	if isCopy {
		return fmt.Errorf("%s is a mirror's copy: %s; if its claim was copied back, restart a node first", location, cure)
	}
	return err
}

// CheckNodesSeeIt comes before any change. A snapshot or a replica has the cluster's claim too, but the nodes miss what is put there.
func (t *Target) CheckNodesSeeIt(ctx context.Context) error {
	key := storeprobe.Prefix + rand.Text()
	if err := t.Place.Put(ctx, key, []byte("\n")); err != nil {
		return err
	}
	defer storeprobe.Remove(ctx, t.Place.Objects, key)
	nodes, err := t.session.LookUpObject(ctx, &api.LookUpObjectRequest{ObjectKey: key})
	if err == nil && !nodes.Found {
		return fmt.Errorf("the nodes cannot find an object that was just written to %s: %s", t.Location, cure)
	}
	return err
}

// RefreshList makes the leader remove repaired objects from its list.
func (t *Target) RefreshList(ctx context.Context) { t.Refresh(ctx, "repairer") }

// EndSurvey removes the progress line, and rejects keys that the cluster does not refer to.
func (t *Target) EndSurvey() error {
	t.endProgress()
	if len(t.Unknown) > 0 {
		return fmt.Errorf("the cluster does not refer to %s: its records were merged or deleted, or the key includes the store's prefix",
			output.FirstNames(t.Unknown))
	}
	return nil
}

// Refresh has a worker of the leader look again, so that the status and the alerts are current.
func (t *Target) Refresh(ctx context.Context, worker string) {
	_, err := t.session.RunWorker(ctx, &api.RunWorkerRequest{Worker: worker})
	if err != nil && !ops.HasCode(err, ops.InvalidRequest) {
		output.Warn(t.session.Cmd,
			fmt.Sprintf("the status may list the objects until `%s worker run %s` succeeds: %v", cli.Program, worker, err))
	}
}

// Close closes the stores.
func (t *Target) Close() {
	t.endProgress()
	for _, objects := range t.stores {
		_ = objects.Close() // every put was confirmed
	}
}
