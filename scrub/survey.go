package scrub

import (
	"cmp"
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// Survey searches a running cluster for missing and corrupt objects. The survey lists the store, which reveals objects that are missing,
// truncated or in an archive storage class. The survey also downloads the objects on the leader's list, and the files of tables that the
// cluster knows to be corrupt.
type Survey struct {
	Cluster
	ClusterID string
	// Objects comes from the leader's status. If the leader's list has overflowed, the survey downloads everything.
	Objects api.ObjectsStatus
	// ReadsAll makes the survey download every object and table file.
	ReadsAll bool
	// Keys, if not empty, restricts the survey to these objects and table files, all of which are downloaded.
	Keys []string
	// Progress may be nil.
	Progress func(*walk.Totals)

	// Examined counts the objects and table files that all runs have examined. Unknown lists the Keys that the state does not refer to.
	Examined int64
	Unknown  []string
}

// Run performs the survey, and returns the findings sorted by key. The findings do not list lost records yet.
func (s *Survey) Run(ctx context.Context) ([]Finding, error) {
	return s.run(ctx, true, func(*store.Table) bool { return true })
}

// RunOnObjects is like Run, but skips tables.
func (s *Survey) RunOnObjects(ctx context.Context) ([]Finding, error) { return s.run(ctx, true, nil) }

// run surveys the data objects if withObjects is set, and the tables for which isWanted returns true. A nil isWanted skips all tables.
func (s *Survey) run(ctx context.Context, withObjects bool, isWanted func(*store.Table) bool) ([]Finding, error) {
	// Objects that the leader has found to be lost are always downloaded. The leader reports these objects in its status response
	// (Objects.Lost), and in the stored checkpoint.
	scrubbed, err := readCheckpoint(ctx, s.Place.Objects, s.ClusterID)
	if err != nil {
		return nil, err
	}
	suspects := map[string]bool{}
	for _, d := range s.Objects.Lost {
		suspects[d.ObjectKey] = true
	}
	for _, f := range scrubbed.Findings {
		suspects[f.ObjectKey] = true
	}
	var findings []Finding
	examination := &walk.Examination{
		Place: s.Place, Tables: s.Tables, UsesListing: withObjects && len(s.Keys) == 0, Progress: s.Progress,
		// Table.Damage is set if the cluster knows the table to be corrupt.
		Suspects: func(n walk.Need) bool { return suspects[n.Key] || (n.Table != nil && n.Table.Damage != "") },
		Found:    func(n walk.Need, problem walk.Problem) { findings = append(findings, NewFinding(n, problem)) },
	}
	// If the leader has found more objects than these lists show, download everything.
	s.ReadsAll = s.ReadsAll || scrubbed.HasMore || s.Objects.HasMore
	// ReadShare is the fraction of the examined objects to download.
	if s.ReadsAll || len(s.Keys) > 0 {
		examination.ReadShare = 1
	}
	// met collects the requested keys that the state refers to. The other keys are reported in Unknown.
	met := walk.NewListing()
	if len(s.Keys) > 0 {
		examination.Only = func(n walk.Need) bool {
			return slices.Contains(s.Keys, n.Key) && met.Add(objectstore.Object{Key: n.Key})
		}
	}
	totals, err := walk.Examine(ctx, examination, func(c walk.Collector) error {
		if withObjects {
			if err := s.eachObject(ctx, c.AddObject); err != nil {
				return err
			}
		}
		return s.addTables(ctx, c, isWanted)
	})
	if err != nil {
		return nil, err
	}
	s.Examined += totals.Needs.Load()
	if withObjects {
		s.Unknown = slices.DeleteFunc(slices.Clone(s.Keys), func(key string) bool {
			_, wasMet := met.Find(key)
			return wasMet
		})
	}
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Compare(a.ObjectKey, b.ObjectKey) })
	return s.stillNeeded(ctx, findings)
}

// addTables passes to c the tables that isWanted selects. If Keys is set, only tables containing any of the keys are passed.
func (s *Survey) addTables(ctx context.Context, c walk.Collector, isWanted func(*store.Table) bool) error {
	if isWanted == nil {
		return nil
	}
	all, err := s.listTables(ctx)
	for _, t := range all {
		hasKey := slices.ContainsFunc(s.Keys, func(key string) bool { return folderOf(key) == t.Folder })
		isExcluded := !isWanted(t) || (len(s.Keys) > 0 && !hasKey)
		if err == nil && !isExcluded {
			err = c.AddVersion(walk.Version{Table: t})
		}
	}
	return err
}
