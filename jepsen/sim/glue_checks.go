package sim

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// writerParameter names the cluster that wrote a Glue table.
const writerParameter = "cpnode.cluster.id"

// checkGlueUpdate fails if a pointer moves backwards. Only a restored cluster may replace a pointer with an earlier version.
func (c *cluster) checkGlueUpdate(before, after *fakeglue.Table) {
	if before == nil || after == nil {
		return
	}
	wasWrittenBy := before.Parameters[writerParameter]
	isWrittenBy := after.Parameters[writerParameter]
	switch {
	case wasWrittenBy != isWrittenBy && wasWrittenBy == c.lostCluster():
		c.reach(glueTakenOver)
	case wasWrittenBy != isWrittenBy:
		c.fail("a Glue table is taken from its cluster: %s, by %s", after.Name, isWrittenBy)
	case tablerows.VersionOf(after.Pointer()) < tablerows.VersionOf(before.Pointer()):
		c.fail("a pointer in Glue moves backwards: from %s to %s", before.Pointer(), after.Pointer())
	}
}

// glueChecker compares Glue with the leader's tables all the time.
type glueChecker struct {
	*mixedLoad
	// isDown is true while Glue has a fault.
	isDown atomic.Bool
	// history is by the id of the cluster, and then by the table's directory.
	history map[[2]string]*glueHistory
}

// glueHistory is what the checker has seen of a table in one cluster.
type glueHistory struct {
	// unserved has, for the number of an erasure, the newest version that was seen without that erasure.
	unserved map[int64]int64
	// isAfterOutage means that Glue has had a fault since it was last current.
	isAfterOutage bool
}

func newGlueChecker(l *mixedLoad) *glueChecker {
	return &glueChecker{mixedLoad: l, history: map[[2]string]*glueHistory{}}
}

func (c *glueChecker) run(ctx context.Context) {
	wasDown := false
	for sleep.For(ctx, look) == nil {
		wasDown = wasDown || c.isDown.Load()
		var clusterID string
		var tables []ops.TableInfo
		if must.Try(func() { clusterID, tables = c.listTables(ctx) }) != nil { // nobody leads
			continue
		}
		for i := range tables {
			c.checkTable(ctx, clusterID, &tables[i], wasDown)
		}
		wasDown = false
	}
}

func (c *glueChecker) listTables(ctx context.Context) (clusterID string, tables []ops.TableInfo) {
	c.atLeader(ctx, func(ctx context.Context, leader *process) {
		clusterID = leader.node.Status().ClusterID
		tables = must.Get(leader.plane.ListTables(ctx, &ops.ListTablesRequest{}, api.Stale())).Tables
	})
	return clusterID, tables
}

func (c *glueChecker) checkTable(ctx context.Context, clusterID string, t *ops.TableInfo, wasDown bool) {
	key := [2]string{clusterID, t.Folder}
	if c.history[key] == nil {
		c.history[key] = &glueHistory{unserved: map[int64]int64{}}
	}
	h := c.history[key]
	h.unserved[t.Erased+t.Glue.WaitingErasures+1] = t.Version
	isCurrent := t.Glue.Version == t.Version && t.Glue.Problem == ""
	h.isAfterOutage = wasDown || (h.isAfterOutage && !isCurrent)
	if t.Glue.WaitingErasures > 0 && t.Glue.Problem != "" {
		c.reach(erasureAwaitsGlue)
	}
	for _, name := range c.glue.Names() {
		entry := c.glue.Table(name)
		_, file, isOfTable := strings.Cut(entry.Pointer(), "/"+t.Folder+"/")
		if !isOfTable {
			continue
		}
		isOwn := entry.Parameters[writerParameter] == clusterID
		c.checkErasures(h, t, file, isOwn)
		// The clients check the files of the current version.
		needsFiles := isOwn && !h.isAfterOutage && file != t.Metadata
		if needsFiles && !c.hasLostTableFile.Load() {
			c.checkFiles(ctx, t, file)
		}
	}
}

// checkErasures fails if Glue points to a version that has the rows of a complete erasure. No pointer of an earlier cluster has served an
// erasure that ended in this cluster.
func (c *glueChecker) checkErasures(h *glueHistory, t *ops.TableInfo, file string, isOwn bool) {
	for number := int64(1); number <= t.Erased; number++ {
		version, wasSeen := h.unserved[number]
		if wasSeen && (!isOwn || tablerows.VersionOf(file) <= version) {
			c.fail("an erasure is complete while Glue has an older pointer: erasure %d of %s, and %s", number, t.Folder, path.Base(file))
		}
	}
}

func (c *glueChecker) checkFiles(ctx context.Context, t *ops.TableInfo, file string) {
	folder := mix.FolderOf(c.nodes[0].bucket.Load().Bucket().Objects(), t.Folder)
	if err := must.Try(func() { mix.CheckFiles(ctx, folder, file) }); err != nil && ctx.Err() == nil {
		c.fail("Glue refers to deleted files although it is up: %s of %s: %v", file, t.Folder, err)
	}
}

// awaitConvergence waits until Glue has exactly the cluster's tables, each with its current version.
func (c *glueChecker) awaitConvergence(ctx context.Context) {
	within(ctx, settleWithin, "Glue does not converge", func() {
		_, tables := c.listTables(ctx)
		var names []string
		for _, t := range tables {
			if t.PurgeAt != 0 || t.Version == 0 {
				continue
			}
			names = append(names, t.Name)
			pointer := c.glue.Table(t.Name).Pointer()
			must.Hold(pointer == t.Location+"/"+t.Metadata, "%s has %q instead of %s: %+v", t.Name, pointer, t.Metadata, t.Glue)
			must.Hold(t.Glue.Version == t.Version && t.Glue.BehindSince == 0, "%s reports %+v", t.Name, t.Glue)
		}
		slices.Sort(names)
		must.Hold(slices.Equal(names, c.glue.Names()), "it has %v instead of %v", c.glue.Names(), names)
	})
}
