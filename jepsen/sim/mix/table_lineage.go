package mix

import "github.com/cpnode/cpnode/test/framework/tablerows"

// lineages has the row ids that any version of a v3 table has shown, also before a restore. It needs the ledger's lock.
type lineages struct {
	// mayGoBack means that a restore or a rewind may convert records again.
	mayGoBack bool
	writes    map[int64]*write // by row id
	rows      map[conversion]tablerows.Lineage
}

// conversion is the row of a record. A table that goes back skips at least a block of ids, and a simulation uses less than a block.
type conversion struct {
	*write
	idBlock int64
}

const idBlockBits = 20

// checkLineage verifies that no two records ever have the same row id, and that the row of a record keeps its lineage.
func (c *comparison) checkLineage() {
	seen := &c.table.lineages
	if seen.writes == nil {
		seen.writes = map[int64]*write{}
		seen.rows = map[conversion]tablerows.Lineage{}
	}
	for _, w := range c.writes {
		row := c.rows[w]
		if row == nil {
			continue
		}
		if row[tablerows.RowID] == nil {
			c.fail("a row of a v3 table has no id", "%s", w)
			return
		}
		lineage := tablerows.LineageOf(row)
		if other := seen.writes[lineage.RowID]; other != nil && other != w {
			c.fail("a row id is assigned twice", "%d belongs to %s and to %s", lineage.RowID, other, w)
		}
		seen.writes[lineage.RowID] = w

		// A late record in another partition makes an upsert table write the key's newest row again.
		if c.isUpsert() && w.moves() {
			continue
		}
		converted := conversion{write: w}
		if seen.mayGoBack {
			converted.idBlock = lineage.RowID >> idBlockBits
		}
		earlier, isKnown := seen.rows[converted]
		// The rewrite that applies the declared types changes the row, and so renews its sequence number.
		mayChange := c.table.Declared == DeclaredLater && w.document != nil
		isRenewed := mayChange && earlier.RowID == lineage.RowID && (lineage.LastUpdated > earlier.LastUpdated || seen.mayGoBack)
		if isKnown && earlier != lineage && !isRenewed {
			c.fail("an unchanged row has lost its lineage", "%s has had %+v and %+v", w, earlier, lineage)
		}
		seen.rows[converted] = lineage
	}
	c.observer.Reach(comparedLineage)
}
