package restore

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

const concurrentTables = 16

// Tables reports whether the Iceberg tables of a restored state have their current metadata. Data files are not looked up: there is
// no bound on their number, and the new leader checks them.
type Tables struct {
	Needed   int            `json:"needed"`
	Problem  string         `json:"problem,omitempty"` // why the state's tables are unknown
	Findings []TableFinding `json:"findings,omitempty"`
}

// TableFinding is a table whose metadata was not found whole.
type TableFinding struct {
	Name string `json:"name"`
	// Damaged is false if the table could not be checked.
	Damaged bool   `json:"damaged"`
	Reason  string `json:"reason"`
}

// Complete reports whether the metadata of all tables was found.
func (t *Tables) Complete() bool { return t.Problem == "" && len(t.Findings) == 0 }

// hasDamage reports whether a file is known to be lost or damaged.
func (t *Tables) hasDamage() bool {
	return slices.ContainsFunc(t.Findings, func(f TableFinding) bool { return f.Damaged })
}

// TableStores are the places where the files of tables may lie.
type TableStores struct {
	// Objects is the cluster's object store. Own is that of table.store.url, or nil if that key is not set.
	Objects, Own objectstore.Store
	// Err is why one of them could not be opened.
	Err error
}

// CheckTables reads the metadata of the tables of the state in dir.
func CheckTables(ctx context.Context, dir string, stores TableStores) Tables {
	all, err := store.ReadTables(filepath.Join(dir, datadir.StateFile))
	if err != nil {
		return Tables{Problem: err.Error()}
	}
	return stores.Check(ctx, all)
}

// Check reads the metadata of tables.
func (s *TableStores) Check(ctx context.Context, all []store.Table) (found Tables) {
	all = slices.DeleteFunc(slices.Clone(all), func(t store.Table) bool { return t.Version == 0 || t.PurgeAt != 0 })
	slices.SortFunc(all, func(a, b store.Table) int { return strings.Compare(a.Name, b.Name) })
	found.Needed = len(all)
	findings := make([]TableFinding, len(all))
	var group errgroup.Group
	group.SetLimit(concurrentTables)
	// A store that has failed once is not waited for again for each table.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	for i := range all {
		group.Go(func() error {
			damage, err := s.check(ctx, &all[i], stop)
			findings[i] = TableFinding{all[i].Name, damage != "", damage}
			if err != nil {
				findings[i].Reason = err.Error()
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in findings
	for _, f := range findings {
		if f.Reason != "" {
			found.Findings = append(found.Findings, f)
		}
	}
	return found
}

func (s *TableStores) check(ctx context.Context, t *store.Table, stop context.CancelCauseFunc) (damage string, _ error) {
	if s.Err != nil {
		return "", s.Err
	}
	storeURL := strings.TrimSuffix(t.Location, "/"+t.Folder)
	objects, isHere, err := s.storeOf(ctx, storeURL, t.Folder)
	if err == nil && !isHere {
		return "", fmt.Errorf("it is stored in %s: set table.store.url in the --config file, or in the environment", storeURL)
	}
	if err == nil {
		info := &ops.TableInfo{Folder: t.Folder, Metadata: t.Metadata}
		damage, err = tables.Store{Objects: walk.WithoutReplica(objects), URL: storeURL}.CheckMetadata(ctx, info)
	}
	if err == nil {
		return damage, nil
	}
	stop(err)
	return "", context.Cause(ctx)
}

// storeOf returns where the restored cluster will look for a table that was written to storeURL, and whether that is a place for it.
// A copy of a bucket has all folders in the default place, wherever the source had them.
func (s *TableStores) storeOf(ctx context.Context, storeURL, folder string) (_ objectstore.Store, isHere bool, err error) {
	if s.Own != nil {
		return s.Own, true, nil
	}
	objects := objectstore.WithPrefix(s.Objects, tables.DefaultPrefix+"/")
	if strings.HasSuffix(storeURL, tables.DefaultPrefix) {
		return objects, true, nil
	}
	err = objects.List(ctx, folder+"/", "", func(objectstore.Object) bool {
		isHere = true
		return false
	})
	return objects, isHere, err
}
