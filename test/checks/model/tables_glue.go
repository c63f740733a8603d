package model

// GlueRecord is what the leader knows of a table in AWS Glue.
type GlueRecord struct {
	Database, Name  string
	Exposed         bool
	Version, Erased int64
	BehindSince     int64
	Problem         string
}

// TableGlueUpdate is the request of record-table-glue. Only the leader proposes that, so it has no wire format and is in no trace.
type TableGlueUpdate struct {
	TableID topicID
	Glue    GlueRecord
}

type tableGlue struct {
	Catalog         string `json:"catalog"`
	Database        string `json:"database"`
	Name            string `json:"name"`
	Version         int64  `json:"version"`
	BehindSince     int64  `json:"behind_since,omitempty"`
	WaitingErasures int64  `json:"waiting_erasures,omitempty"`
	Problem         string `json:"problem,omitempty"`
}

func (m *Model) recordTableGlue(r TableGlueUpdate) (any, string) {
	x := m.tables[r.TableID]
	if x == nil {
		return tableResult{notFound}, ""
	}
	old := x.glue
	x.glue = GlueRecord{}
	if r.Glue.Name != "" {
		x.glue = x.nextGlue(old, r.Glue, m.now)
	}
	m.changed = x.glue != old
	return tableResult{noError}, ""
}

func (x *table) nextGlue(old, given GlueRecord, now int64) GlueRecord {
	next := GlueRecord{Database: given.Database, Name: given.Name, Exposed: given.Exposed, Problem: given.Problem}
	if given.Exposed {
		next.Erased = x.Erased
	}
	if given.Exposed && old.Exposed {
		next.Version = given.Version
		next.Erased = max(old.Erased, min(given.Erased, x.Erased))
	}
	switch {
	case next.Version == x.Version && next.Problem == "":
	case next.Version > old.Version && given.BehindSince != 0:
		next.BehindSince = given.BehindSince
	case old.BehindSince != 0:
		next.BehindSince = old.BehindSince
	default:
		next.BehindSince = now
	}
	return next
}

// showGlue adds the record to a response, in which an erasure has not ended while it waits for Glue.
func (x *table) showGlue(row *tableRow) {
	g := x.glue
	if g.Name == "" {
		return
	}
	row.Glue = &tableGlue{Database: g.Database, Name: g.Name, Version: g.Version, BehindSince: g.BehindSince, Problem: g.Problem}
	if g.Exposed {
		row.Erased = g.Erased
		row.Glue.WaitingErasures = x.Erased - g.Erased
	}
}

// NextTableGlue returns an update of a table's record of Glue, which the caller runs like the result of [Gen.Next].
func (g *Gen) NextTableGlue(m *Model) TableGlueUpdate {
	x := g.table(m)
	return TableGlueUpdate{x.ID, GlueRecord{
		Database: "lake", Name: pick(g, x.Name, x.Name, x.Name, ""), Exposed: !g.one(5), Version: g.upTo(x.Version),
		Erased: g.upTo(x.Erased + 1), BehindSince: g.upTo(2), Problem: pick(g, "", "", "Glue does not respond"),
	}}
}
