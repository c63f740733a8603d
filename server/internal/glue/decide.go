package glue

import (
	"fmt"
	"slices"
	"strings"
)

// action is the next step for one name in Glue.
type action int

const (
	// leave means that this cluster must not touch the entry, or has nothing to do.
	leave action = iota
	// confirm means that the entry is current, and only the table's record must be updated.
	confirm
	// expose marks the table's record as exposed. This step must precede the first write to Glue, so that erasures wait for Glue from then
	// on.
	expose
	create
	update
	remove
	// conflict means that the name belongs to an entry that this cluster did not create.
	conflict
	// yield means that the entry was written from a later state than this cluster's, so this cluster must not change the entry.
	yield
)

// situation is the input to the decision about one name. The state must be read after the entry, with a linearizable read. Only then does a
// later position in the entry's stamp prove that another cluster wrote the entry.
type situation struct {
	cluster
	// entry is nil if Glue has no table with the name.
	entry *Entry
	// wanted is the table that should have the name, or nil.
	wanted *table
	// knowsEntry means that the table in the entry's stamp exists in the state.
	knowsEntry bool
}

// decide returns the next step for one name, given the entry in Glue (s.entry) and the table that should have the name (s.wanted). Either
// may be nil. A table's record must be exposed before the entry is created. decide has no side effects.
func (s *situation) decide() action {
	switch {
	case !s.mayPublish:
		return leave
	case s.entry != nil:
		return s.decideOnEntry()
	case s.wanted == nil:
		return leave
	case !s.wanted.Glue.Exposed:
		return expose
	}
	return create
}

// decideOnEntry returns the next step when Glue already has an entry with the name. s.wanted is the table that should have the name, or
// nil. The action yield leaves the entry to a later cluster, expose marks the record as exposed before the first write, and confirm updates
// only the record.
func (s *situation) decideOnEntry() action {
	written, isStamped := s.entry.stamp()
	isOurs := isStamped && s.created(written, s.knowsEntry)
	isOfWantedTable := s.wanted != nil && written.table == s.wanted.id
	switch {
	// The entry was written from a later state than this cluster has, so another cluster has taken over.
	case isOurs && written.isAfter(s.position):
		return yield
	// The entry belongs to a table that should no longer have this name, for example because the table was dropped or renamed.
	case isOurs && !isOfWantedTable && s.mayRemove(written):
		return remove
	case s.wanted == nil:
		return leave
	case !isOurs || !isOfWantedTable:
		return conflict
	case !s.wanted.Glue.Exposed:
		return expose
	case s.isCurrent(written):
		return confirm
	}
	return update
}

// isCurrent reports whether the entry needs no update: the entry points to the table's current metadata file, no other writer has changed
// the pointer or the table type, and the columns are not marked as outdated. written is the entry's stamp. The stamp must also have this
// cluster's epoch: after a restore, writing the new epoch fences the earlier cluster even if the pointer is unchanged.
func (s *situation) isCurrent(written stamp) bool {
	hasPointer := s.entry.Pointer() == s.wanted.pointer() && !s.entry.wasMoved()
	isOwnStamp := written.epoch == s.epoch && written.cluster == s.id
	isIceberg := strings.EqualFold(s.entry.Parameters[typeParameter], "iceberg")
	return hasPointer && isOwnStamp && isIceberg && s.entry.Parameters[columnsParameter] != columnsOutdated
}

// pointsToFilesOf reports whether the entry points into a table's directory, regardless of who wrote the entry.
func (s *situation) pointsToFilesOf(t *table) bool {
	return s.entry != nil && strings.Contains(s.entry.Pointer(), "/"+t.Folder+"/")
}

// newStamp returns the stamp for publishing the table s.wanted from the state that was last read.
func (s *situation) newStamp() stamp {
	return stamp{table: s.wanted.id, owner: s.owner, cluster: s.id, position: s.position, pointer: s.wanted.pointer()}
}

// describeConflict returns the problem of the table s.wanted, whose name is taken by another writer's entry, including the remedy.
func (s *situation) describeConflict() string {
	if slices.Contains(s.registered[s.wanted.id], s.entry.Name) {
		return s.describeRegistration(s.entry.Name)
	}
	if problem := s.registrationProblem(s.wanted); problem != "" {
		return problem
	}
	holder := "was not created by cpnode"
	if written, isStamped := s.entry.stamp(); isStamped {
		holder = fmt.Sprintf("belongs to the cluster %.64s", written.cluster)
	}
	return fmt.Sprintf("the Glue table %s.%s %s; delete that Glue table, choose another name with cpnode table rename, "+
		"or set table.glue.enable=false on the topic", s.target.Database, s.entry.Name, holder)
}

func describeSuccessor(cluster string) string {
	return fmt.Sprintf("the cluster %.64s has published from a later state, as after a failover; "+
		"stop this cluster, or stop that cluster and delete its Glue tables", cluster)
}
