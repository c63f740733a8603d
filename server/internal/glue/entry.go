package glue

import (
	"maps"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// Entry is a table in Glue.
type Entry struct {
	Name        string
	VersionID   string // changes with each update
	Description string
	Owner       string
	Location    string // the URL of the table's directory
	Parameters  map[string]string
	Columns     []Column
}

// The parameters that Iceberg's Glue catalogs read.
const (
	typeParameter     = "table_type"
	pointerParameter  = "metadata_location"
	previousParameter = "previous_metadata_location"
)

// The parameters that cpnode adds. All except the last make up the stamp.
const (
	ownPrefix        = "cpnode."
	tableParameter   = ownPrefix + "table.id"
	ownerParameter   = ownPrefix + "owner"
	clusterParameter = ownPrefix + "cluster.id"
	epochParameter   = ownPrefix + "leader.epoch"
	indexParameter   = ownPrefix + "index"
	writtenParameter = ownPrefix + "metadata.location"
	// columnsParameter is absent if the entry has all columns of the current schema.
	columnsParameter = ownPrefix + "columns"
)

// The values of columnsParameter.
const (
	columnsTruncated = "truncated" // only some columns, or none, fit within Glue's limits
	columnsOutdated  = "outdated"  // the metadata file could not be read
)

// position orders the states of a cluster and of the cluster's successors. The epoch grows with each restore, and the Raft log index grows
// with each change. A table that is rewound or restored to an earlier version therefore still gets a later position.
type position struct {
	epoch int32
	index uint64
}

func (p position) isAfter(other position) bool {
	return p.epoch > other.epoch || (p.epoch == other.epoch && p.index > other.index)
}

// stamp records which cluster wrote an entry, from which state, and with which pointer. Iceberg writers preserve unknown parameters, so the
// stamp survives their commits.
type stamp struct {
	table          store.TableID
	owner, cluster string
	position
	pointer string
}

// Pointer returns the URL of the metadata file that engines read.
func (e *Entry) Pointer() string { return e.Parameters[pointerParameter] }

// stamp parses the entry's stamp. The result is false for an entry that cpnode did not write.
func (e *Entry) stamp() (stamp, bool) {
	p := e.Parameters
	table, tableErr := store.ParseTopicID(p[tableParameter])
	epoch, epochErr := strconv.ParseInt(p[epochParameter], 10, 32)
	index, indexErr := strconv.ParseUint(p[indexParameter], 10, 64)
	s := stamp{
		table: table, owner: p[ownerParameter], cluster: p[clusterParameter], position: position{int32(epoch), index},
		pointer: p[writtenParameter],
	}
	isParsed := tableErr == nil && epochErr == nil && indexErr == nil
	return s, isParsed && s.owner != "" && s.cluster != ""
}

// wasMoved reports whether another writer has changed the pointer of an entry that cpnode wrote.
func (e *Entry) wasMoved() bool { return e.Pointer() != e.Parameters[writtenParameter] }

// newEntry returns the entry that replaces old, which may be nil. Because an update replaces the whole entry, the result keeps the
// description, the owner and the parameters that users have set. The caller updates the columns.
func newEntry(old *Entry, t *table, s stamp) *Entry {
	e := &Entry{Name: t.Name, Location: t.Location, Parameters: map[string]string{}}
	if old != nil {
		e.VersionID = old.VersionID
		e.Description = old.Description
		e.Owner = old.Owner
		e.Columns = old.Columns
		maps.Copy(e.Parameters, old.Parameters)
		maps.DeleteFunc(e.Parameters, func(key, _ string) bool { return strings.HasPrefix(key, ownPrefix) })
	}
	if old != nil && old.Pointer() != s.pointer && old.Pointer() != "" {
		e.Parameters[previousParameter] = old.Pointer()
	}
	maps.Copy(e.Parameters, map[string]string{
		typeParameter: "ICEBERG", pointerParameter: s.pointer, writtenParameter: s.pointer,
		tableParameter: s.table.String(), ownerParameter: s.owner, clusterParameter: s.cluster,
		epochParameter: strconv.Itoa(int(s.epoch)), indexParameter: strconv.FormatUint(s.index, 10),
	})
	return e
}
