package model

import (
	"maps"
	"slices"
)

var shareGenerators = []generator{
	{op: "put-group", make: (*Gen).putSharers},
	{op: "alter-share-partitions", make: (*Gen).alterShares},
	{op: "claim-share-partitions", make: (*Gen).claimShares},
	{op: "put-share-partitions", make: (*Gen).putShares},
	{op: "put-share-partitions", make: (*Gen).putShares},
	{op: "get-share-partitions", make: (*Gen).getShares},
	{op: "list-share-partitions", make: (*Gen).listShares},
	{op: "list-share-clients", make: func(*Gen, *Model) any { return struct{}{} }},
}

// shareGroup prefers a share group.
func (g *Gen) shareGroup(m *Model) (id string, epoch int64) {
	for range 8 {
		id, epoch = g.group(m)
		if known := m.groups[id]; known != nil && known.Type == shareType {
			break
		}
	}
	return id, epoch
}

func (g *Gen) putSharers(m *Model) any {
	r := g.putMembers(m).(putGroup)
	r.Type, r.Protocol, r.MembersOnly = shareType, shareType, false
	for i := range r.MemberStates {
		r.MemberStates[i].ClientID = pick(g, "", "c", "d")
	}
	return r
}

// shareItem usually names a row.
func (g *Gen) shareItem(m *Model) shareItem {
	id, _ := g.shareGroup(m)
	if known := m.groups[id]; known != nil && len(known.shares) > 0 && !g.one(8) {
		return shareItem{id, pick(g, slices.SortedFunc(maps.Keys(known.shares), target.compare)...)}
	}
	return shareItem{id, g.committable(m)}
}

func (g *Gen) alterShares(m *Model) any {
	id, epoch := g.shareGroup(m)
	return alterShares{id, epoch, pick(g, "create", "create", "reset", "delete"),
		some(g, func() shareStart { return shareStart{g.committable(m), g.upTo(2) - 1} })}
}

func (g *Gen) claimShares(m *Model) any {
	b := g.nodeBroker(m)
	pins := m.cfg.FeatureLevel >= sharePinLevel && g.one(2)
	return claimShares{natural(b.ID), b.Epoch, some(g, func() claimShare { return claimShare{g.shareItem(m), g.upTo(2) - 1} }), pins}
}

func (g *Gen) putShares(m *Model) any {
	seldom := func() int64 { return g.upTo(9) / 9 }
	return partitionsOf[putShare]{some(g, func() putShare {
		p := putShare{shareItem: g.shareItem(m), LeaderEpoch: int32(seldom())}
		row, _ := m.share(p.shareItem)
		p.HolderEpoch = row.HolderEpoch - seldom()
		p.Sequence = row.Sequence + 1 - seldom() + seldom()
		p.Start = row.Start + g.upTo(1) - seldom()
		for next := p.Start; !g.one(3); {
			first := next + g.upTo(2) - seldom()
			next = first + 1 + g.upTo(3)
			run := shareRun{First: first, Last: next - 1, Count: int16(g.upTo(3)), Finished: g.one(2)}
			if m.cfg.FeatureLevel >= deadLettersLevel && g.one(6) {
				run.Letter = pick[int8](g, 1, 1, 2, 2, 3)
			}
			p.Runs = append(p.Runs, run)
		}
		return p
	})}
}

func (g *Gen) getShares(m *Model) any {
	return getShares{some(g, func() shareItem { return g.shareItem(m) }), g.one(2)}
}

func (g *Gen) listShares(m *Model) any {
	id, _ := g.shareGroup(m)
	return listShares{id, 1 + int(g.upTo(5))}
}
