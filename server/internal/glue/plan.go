package glue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// job is one name in Glue that must be compared with the state. Each name has at most one job, so a table that releases a name never races
// with the table that takes the name.
type job struct {
	name string
	// tables are the tables whose records have the name, or that should get the name.
	tables []*table
	// isStray means that no record has the name, although this cluster or an ancestor created the entry.
	isStray bool
	demand
	since int64 // when Glue fell out of date, in Unix ms
}

// demand is what users are waiting for from a job, apart from a newer pointer.
type demand struct {
	hasErasure bool
	// hasRemoval means that a table must release the name.
	hasRemoval bool
}

// plan is the work of a cycle.
type plan struct {
	jobs []*job // the most urgent first
	// records are the record updates that need no request to Glue.
	records map[store.TableID]store.TableGlue
}

// newPlan returns the work of a cycle: the jobs, and the record updates that need no request to Glue. There is a job for each table whose
// record shows that Glue is out of date, and for each name in suspects. A suspect counts as a stray until a table is added to the suspect's
// job.
func newPlan(c *cluster, tables []*table, suspects map[string]bool) plan {
	p := plan{records: map[store.TableID]store.TableGlue{}}
	jobs := map[string]*job{}
	for name := range suspects {
		jobs[name] = &job{name: name, isStray: true}
	}
	for _, t := range tables {
		name := cmp.Or(t.Glue.Name, t.Name) // a renamed table first releases its old name
		// This leader must not publish the table, for example because the leader's Glue settings differ from the record's, so only the
		// record is updated.
		if record, isHeld := c.holdBack(t); isHeld {
			if record != t.Glue {
				p.records[t.id] = record
			}
			continue
		}
		if !t.hasRecord() && t.belongsInGlue() {
			p.records[t.id] = c.recordOf(t)
		}
		isSuspect := suspects[name] && t.hasRecord()
		if !c.isDue(t) && !isSuspect {
			continue
		}
		if jobs[name] == nil {
			jobs[name] = &job{name: name}
		}
		jobs[name].add(t)
	}
	p.jobs = slices.SortedFunc(maps.Values(jobs), compareUrgency)
	return p
}

// add adds a table to the job, which is therefore not about a stray, and updates the fields that determine the job's urgency.
func (j *job) add(t *table) {
	j.tables = append(j.tables, t)
	j.isStray = false
	j.hasErasure = j.hasErasure || t.ErasuresAwaitingGlue() > 0
	j.hasRemoval = j.hasRemoval || t.hasObsoleteRecord()
	j.since = cmp.Or(t.Glue.BehindSince, t.CommittedAt)
}

// compareUrgency orders jobs. Strays come first, because a stray may be a second entry of a table whose erasure is waiting. Erasures come
// next. Within each rank the oldest change comes first, so that a busy table cannot starve other tables.
func compareUrgency(a, b *job) int {
	return cmp.Or(compareRank(a, b), cmp.Compare(a.since, b.since), cmp.Compare(a.name, b.name))
}

// compareRank orders jobs by kind: strays first, then jobs for which an erasure waits, and then all others.
func compareRank(a, b *job) int {
	rank := func(j *job) int {
		switch {
		case j.isStray:
			return 0
		case j.hasErasure:
			return 1
		}
		return 2
	}
	return cmp.Compare(rank(a), rank(b))
}

// isDue reports whether a table's record shows that Glue is out of date. The table may be new, may have to release its name, or may have a
// version other than the published version. A table is also due if the record's problem must be set or cleared, or if the record is from
// before a restore (another epoch).
func (c *cluster) isDue(t *table) bool {
	if !t.hasRecord() {
		return t.belongsInGlue()
	}
	// The table is not published, and has a record only so that the table's erasures wait for a registration to be deleted.
	if t.hasOnlyErasureRecord() && c.isRegistered(t) {
		return t.Glue != c.releasedRecord(t)
	}
	return t.hasObsoleteRecord() || t.Glue.Version != t.Version || t.Glue.Problem != c.persistentProblem(t) || t.Glue.Epoch != c.epoch
}

// persistentProblem returns the problem that a table has even if the table's entry is current (a registration or a failed listing), or "".
func (c *cluster) persistentProblem(t *table) string {
	return truncate(cmp.Or(c.registrationProblem(t), c.listingProblem), maxProblemBytes)
}

// holdBack reports whether this leader must not publish a table, and returns the record to store instead. The reasons are different Glue
// settings, no Glue settings, or table files outside this cluster's object store.
func (c *cluster) holdBack(t *table) (_ store.TableGlue, isHeld bool) {
	switch {
	case t.hasRecord() && t.recordedTarget() != c.target:
		return c.recordForOtherTarget(t), true
	// This leader has no Glue settings, and the table was not published with any.
	case c.target == Target{}:
		return t.Glue, true
	case t.belongsInGlue() && !c.stores(t.Location):
		record := c.recordOf(t)
		record.Problem = fmt.Sprintf("the table's files are at %s, outside this cluster's store; it is published once it has moved",
			t.Location)
		return record, true
	}
	return t.Glue, false
}

// recordForOtherTarget returns the record for a table that was published with Glue settings that differ from this leader's.
//
// The leader cannot distinguish an intended change from a misconfigured node. If the leader followed the local settings, each election
// could move all tables, and an erasure would complete while the other database still has the old pointer. The table therefore gets a
// problem, and waits for the operator.
func (c *cluster) recordForOtherTarget(t *table) store.TableGlue {
	hasSettings := c.target != Target{}
	hasFailedOver := hasSettings && t.Glue.Epoch < c.epoch // to a region that has its own Glue
	// Version is 0 if no table version is recorded as published. The empty record forgets the other database.
	hasNothingToTrack := t.Glue.Version == 0 && t.ErasuresAwaitingGlue() == 0
	if hasNothingToTrack || hasFailedOver {
		return store.TableGlue{}
	}
	leader := "the leader has no table.glue.database"
	if hasSettings {
		leader = "the leader publishes to " + c.target.String()
	}
	record := t.Glue
	record.Problem = fmt.Sprintf("the table is in the Glue database %s, but %s; give all nodes the earlier table.glue.* settings, "+
		"or delete the Glue table and run cpnode table forget-glue", t.recordedTarget(), leader)
	return record
}
