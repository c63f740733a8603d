package model

import (
	"fmt"
	"maps"
	"slices"
)

// tableGenerators cover the operations of tablesLevel. One that is repeated is picked more often.
var tableGenerators = slices.Concat(
	slices.Repeat([]generator{{op: "commit-table", make: (*Gen).commitTable}}, 7),
	slices.Repeat([]generator{{op: "create-topics", make: (*Gen).configureTable}, {op: "describe-table", make: (*Gen).describeTable}}, 3),
	[]generator{
		{op: "report-table", make: (*Gen).reportTable},
		{op: "drop-table", make: (*Gen).tableRef},
		{op: "undelete-table", make: (*Gen).tableRef},
		{op: "list-tables", make: func(*Gen, *Model) any { return struct{}{} }},
		{op: "record-schema-id", make: (*Gen).recordSchemaID},
	},
)

// laterTableGenerators cover those of tableRewritesLevel.
var laterTableGenerators = []generator{
	{op: "alter-table", make: (*Gen).alterTable},
	{op: "alter-table", make: (*Gen).alterTable},
	{op: "erase-table-rows", make: (*Gen).eraseTableRows},
	{op: "erase-table-rows", make: (*Gen).eraseTableRows},
	{op: "get-table-erasures", make: (*Gen).tableRef},
}

func (g *Gen) configureTable(m *Model) any {
	r := createTopic{TopicID: g.target(m).TopicID, Name: g.topicName(), NumPartitions: 1, Config: map[string]string{}}
	if t := m.topics[r.TopicID]; t != nil {
		r.Name = t.name
	}
	for _, key := range slices.Sorted(maps.Keys(tableConfigs)) {
		if !g.one(3) {
			r.Config[key] = pick(g, tableConfigs[key]...)
		}
	}
	if m.cfg.FeatureLevel >= tableRewritesLevel && g.one(3) {
		r.Config["table.mode"] = pick(g, "append", "upsert", "upsert")
	}
	if m.cfg.FeatureLevel >= tableColumnTypesLevel && g.one(4) {
		r.Config["table.format.version"] = pick(g, "2", "3", "3")
	}
	return topicsOf[createTopic]{[]createTopic{r}}
}

// table usually returns one that exists, and prefers those that are active.
func (g *Gen) table(m *Model) *table {
	if len(m.tables) == 0 || g.one(20) {
		return &table{ID: g.topicID(), Name: "t_0", TopicID: g.topicID(), TopicName: g.topicName()}
	}
	ids := slices.Sorted(maps.Keys(m.tables))
	x := m.tables[pick(g, ids...)]
	if m.tableState(x) != "active" {
		x = m.tables[pick(g, ids...)]
	}
	return x
}

func (g *Gen) tableRef(m *Model) any { return tableRef{ID: g.table(m).ID} }

func (g *Gen) describeTable(m *Model) any {
	x := g.table(m)
	if g.one(20) {
		return pick(g, tableRef{}, tableRef{ID: x.ID, Name: x.Name})
	}
	return pick(g, tableRef{ID: x.ID}, tableRef{Name: x.Name}, tableRef{TopicName: x.TopicName})
}

func (g *Gen) reportTable(m *Model) any {
	r := reportTable{ID: g.table(m).ID, IsDamage: g.one(2), Text: pick(g, "", "a file is lost")}
	r.IsSplit = m.cfg.FeatureLevel >= tableRewritesLevel && g.one(2)
	return r
}

// alterTable also picks names that other tables have, or that a new one would get.
func (g *Gen) alterTable(m *Model) any {
	name := pick(g, "", "", "renamed", g.table(m).Name, m.freeTableName(g.topicName()), "no-Name")
	x := g.table(m)
	return alterTable{x.ID, name, g.one(2), x.glue.Name != "" && g.one(3)} // only a cluster of feature level 12 has such a record
}

func (g *Gen) eraseTableRows(m *Model) any {
	size := g.about(digestBytes * (1 + g.upTo(2)))
	columns := pick(g, nil, nil, []string{"email"}, []string{"email", "to.id"}, []string{""})
	return eraseTableRows{g.table(m).ID, columns, slices.Repeat([]byte{byte(g.upTo(255))}, int(size))}
}

// about usually returns n, and otherwise a neighbour.
func (g *Gen) about(n int64) int64 {
	if g.one(8) {
		return n + pick[int64](g, -1, 1)
	}
	return n
}

func (g *Gen) commitTable(m *Model) any {
	x := g.table(m)
	r := commitTable{
		ID: x.ID, Version: natural(g.about(x.Version)), Location: "s3://lake/" + x.Name, Metadata: fmt.Sprint("metadata/", x.Version+1),
		Writer: pick(g, "a", "b"), Totals: tableTotals{Rows: g.upTo(100), Files: g.upTo(10), Bytes: g.upTo(1000), Undecoded: g.upTo(2)},
	}
	for p := range partition(partitions) {
		l := m.log(target{x.TopicID, p})
		if l == nil && g.one(20) {
			r.Ranges = append(r.Ranges, tableRange{Partition: p})
		}
		if l != nil && !g.one(3) {
			at := x.position(p, l)
			to := pick(g, at.End, at.Next+g.upTo(at.End-at.Next))
			r.Ranges = append(r.Ranges, tableRange{p, natural(g.about(at.Next)), natural(g.about(to))})
		}
	}
	if g.one(8) {
		r.Rewinds = true
		for i, added := range r.Ranges {
			r.Ranges[i] = tableRange{added.Partition, natural(g.upTo(max(int64(added.From), 0))), added.From}
		}
	}
	if g.one(6) {
		r.DropsBefore = g.clockMs - 5000 + pick[int64](g, -1, 0, 1)
	}
	if m.cfg.FeatureLevel >= tableRewritesLevel {
		r.Rewritten = natural(pick(g, x.Rewritten, x.Rewrites))
		r.Erased = natural(g.about(x.Erased + g.upTo(x.Erasures-x.Erased)))
		r.Totals.Keyless = g.upTo(2)
		r.Totals.Erased = g.upTo(2)
	}
	if m.cfg.FeatureLevel >= tableMissesLevel && g.one(3) {
		fields := []missedField{{"n", "split", "Rewrite it."}, {"", "undecoded", "Mend it."}}
		r.Missed = &tableMissed{natural(1 + g.upTo(5)), fields[:g.upTo(2)]}
	}
	if g.one(40) {
		slices.Reverse(r.Ranges)
	}
	return r
}

// NextTableMark returns an update of a table's mark, which the caller runs like the result of [Gen.Next].
func (g *Gen) NextTableMark(m *Model) TableMarkUpdate {
	x := g.table(m)
	trash := slices.DeleteFunc(slices.Sorted(maps.Keys(m.tables)), func(id topicID) bool { return m.tables[id].PurgeAt == 0 })
	if len(trash) > 0 && g.one(2) {
		x = m.tables[pick(g, trash...)]
	}
	return TableMarkUpdate{x.ID, g.about(x.mark), g.one(3), x.Purged < x.markedErased && g.one(3)}
}
