package topicadmin

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// tableIndex has the tables that the user may describe.
type tableIndex struct {
	isListed bool // false if the listing has failed
	names    map[string]bool
	byTopic  map[store.TopicID]store.TableID // without dropped tables
}

func (p *Planner) cachedTables(ctx context.Context) *tableIndex {
	if p.tables != nil {
		return p.tables
	}
	listed, err := p.Plane.ListTables(ctx, &ops.ListTablesRequest{}, api.Visible())
	p.tables = &tableIndex{isListed: err == nil, names: map[string]bool{}, byTopic: map[store.TopicID]store.TableID{}}
	if err != nil {
		return p.tables
	}
	for _, t := range listed.Tables {
		p.tables.names[t.Name] = true
		if t.PurgeAt == 0 {
			p.tables.byTopic[t.TopicID] = t.TableID
		}
	}
	return p.tables
}

// cachedViewer returns what the user sees. If that is unknown, the user is assumed to see everything, so that no check is skipped.
func (p *Planner) cachedViewer(ctx context.Context) *console.Viewer {
	if p.viewer == nil {
		var err error
		if p.viewer, err = p.Plane.Viewer(ctx, &console.ViewerRequest{}); err != nil {
			p.viewer = &console.Viewer{SeesCluster: true, SeesAllTopics: true, SeesAllGroups: true}
		}
	}
	return p.viewer
}

// hasErasureBound reports whether the user can see that an operator has bounded how long deleted records stay.
func (p *Planner) hasErasureBound(ctx context.Context) bool {
	if !p.cachedViewer(ctx).SeesCluster {
		return false
	}
	if p.boundsErasure == nil {
		status, err := p.Plane.ClusterStatus(ctx, &api.ClusterStatusRequest{}, api.Stale())
		p.boundsErasure = new(err == nil && status.ErasureBoundMs != 0 && !status.IsDefaultErasureBound)
	}
	return *p.boundsErasure
}
