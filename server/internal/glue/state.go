package glue

import (
	"cmp"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// table is an Iceberg table from the state, together with its ID.
type table struct {
	id store.TableID
	store.Table
}

// pointer returns the URL of the table's current metadata file, which the table's entry should have.
func (t *table) pointer() string { return t.Location + "/" + t.Metadata }

// belongsInGlue reports whether the table should have an entry: the table is not dropped (PurgeAt), has a committed version, and has not
// opted out with table.glue.enable.
func (t *table) belongsInGlue() bool {
	return t.PurgeAt == 0 && t.Version > 0 && topicconfig.TableGlueEnable.Of(t.Config)
}

func (t *table) hasRecord() bool { return t.Glue.Name != "" }

// hasObsoleteRecord reports whether the table was dropped, renamed or opted out since its record was written.
func (t *table) hasObsoleteRecord() bool {
	return t.hasRecord() && (!t.belongsInGlue() || t.Glue.Name != t.Name)
}

// hasOnlyErasureRecord reports whether the table is not published, and has a record only so that the table's erasures wait for a
// registration to be deleted.
func (t *table) hasOnlyErasureRecord() bool {
	return t.Glue.Exposed && t.Glue.Version == 0 && !t.belongsInGlue()
}

// concerns reports whether the table's record has the given name, or is about to get that name.
func (t *table) concerns(name string) bool {
	if t.hasRecord() {
		return t.Glue.Name == name
	}
	return t.belongsInGlue() && t.Name == name
}

func (t *table) recordedTarget() Target { return Target{t.Glue.Catalog, t.Glue.Database} }

// cluster holds the facts about the cluster that decisions need, as of one position of the state.
type cluster struct {
	position
	id string
	// owner is the ID that this cluster's entries share with the entries of the clusters that this cluster replaced.
	owner string
	// mayPublish is false in a disaster recovery drill, and in any other cluster that does not own its object store prefix.
	mayPublish bool
	// inherits means that the cluster has taken over the prefix of an earlier cluster.
	inherits bool
	storeURL string
	target   Target
	// registered holds the names of each table's registrations.
	registered map[store.TableID][]string
	// listingProblem is the reason why the leader cannot confirm that the entries of idle tables are current, or empty.
	listingProblem string
}

// readCluster returns c with the fields that come from the state filled in.
func readCluster(tx *store.ReadTx, c cluster) (cluster, error) {
	lineage, err := tx.Lineage()
	c.position = position{lineage.LeaderEpoch, tx.Meta().AppliedIndex}
	c.mayPublish = ops.OwnsTables(lineage)
	c.inherits = lineage.Inherits
	return c, err
}

// readTables returns all tables in the state, including dropped tables.
func readTables(tx *store.ReadTx) (all []*table, _ error) {
	err := tx.Tables(store.TableID{}, func(id store.TableID, t *store.Table) (bool, error) {
		all = append(all, &table{id, *t})
		return true, nil
	})
	return all, err
}

// readTable returns a table by ID, or nil if there is no such table.
func readTable(tx *store.ReadTx, id store.TableID) (*table, error) {
	t, exists, err := tx.Table(id)
	if !exists {
		return nil, err
	}
	return &table{id, t}, err
}

// ownerOf returns the owner stored in the tables' records (the lowest ID, if the records differ), or the cluster's own ID if there is none.
// Records from an earlier epoch count only if this cluster has taken over the earlier cluster's object store prefix (c.inherits). A cluster
// that was restored alongside a running original must not share the owner, or the original would mistake the restored cluster for a
// successor.
func (c *cluster) ownerOf(tables []*table) string {
	owner := ""
	for _, t := range tables {
		isInherited := t.Glue.Owner != "" && (c.inherits || t.Glue.Epoch == c.epoch)
		if isInherited && (owner == "" || t.Glue.Owner < owner) {
			owner = t.Glue.Owner
		}
	}
	return cmp.Or(owner, c.id)
}

// stores reports whether a URL is inside this cluster's table storage.
func (c *cluster) stores(url string) bool {
	return c.storeURL != "" && strings.HasPrefix(url, c.storeURL+"/")
}

// created reports whether this cluster, an ancestor or a successor wrote a stamp. isKnown means that the stamp's table exists in the state.
// Any one of three matches is enough: the table's ID, the cluster's ID, or the owner, which a restore that takes over the prefix inherits.
func (c *cluster) created(s stamp, isKnown bool) bool {
	return isKnown || s.cluster == c.id || s.owner == c.owner
}

// mayRemove reports whether the cluster may delete an entry that the cluster or an ancestor created. A cluster that was restored alongside
// a running original knows the original's tables, but the entries still belong to the original.
func (c *cluster) mayRemove(s stamp) bool {
	return s.cluster == c.id || c.inherits || c.stores(s.pointer)
}

// recordOf returns a table's record, updated for this cluster's target (the configured Glue database). A new record is exposed until Glue
// has been checked, because a restored cluster may have an entry of which the restored state has no record.
func (c *cluster) recordOf(t *table) store.TableGlue {
	record := t.Glue
	record.Exposed = record.Exposed || !t.hasRecord()
	record.Catalog = c.target.Catalog
	record.Database = c.target.Database
	record.Name = cmp.Or(record.Name, t.Name)
	record.Owner = c.owner
	record.Epoch = c.epoch
	return record
}
