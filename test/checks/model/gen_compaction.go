package model

import (
	"maps"
	"slices"
)

var compactionGenerators = slices.Concat(
	slices.Repeat([]generator{{op: "compact-batches", make: (*Gen).compactBatches}}, 4),
	slices.Repeat([]generator{{op: "begin-compaction", make: (*Gen).beginCompaction}}, 2),
	[]generator{
		{op: "create-topics", make: (*Gen).compactTopic},
		{op: "find-logs-to-compact", make: func(g *Gen, _ *Model) any {
			return findLogsToCompact{natural(g.clockMs + pick[int64](g, 0, 0, -1000, leaseMs)), g.maxWait()}
		}},
	})

var compactionConfigs = map[string][]string{
	"cleanup.policy": {"compact", "compact", "compact,delete"}, "segment.ms": {"1", "3000"}, "segment.bytes": {"14", "600"},
	"min.compaction.lag.ms": {"0", "0", "2000"}, "max.compaction.lag.ms": {"1000", "60000"}, "delete.retention.ms": {"0", "5000", "500000"},
	"min.cleanable.dirty.ratio": {"0", "0.3", "0.6"}, // a higher one would be overruled by the size limit of a pass
}

func (g *Gen) maxWait() natural { return pick[natural](g, 0, 2000, 3_600_000) }

func (g *Gen) compactTopic(m *Model) any {
	r := createTopic{TopicID: g.target(m).TopicID, Name: g.topicName(), NumPartitions: 1, Config: map[string]string{}, Compact: g.one(4)}
	if t := m.topics[r.TopicID]; t != nil {
		r.Name = t.name
	}
	for _, key := range slices.Sorted(maps.Keys(compactionConfigs)) {
		if g.one(2) {
			r.Config[key] = pick(g, compactionConfigs[key]...)
		}
	}
	return topicsOf[createTopic]{[]createTopic{r}}
}

// compactedTarget usually names a compacted log, if there is one, whose pass runs or does not.
func (g *Gen) compactedTarget(m *Model, running bool) target {
	all := slices.DeleteFunc(m.allLogs(), func(at target) bool {
		l := m.compactedLog(at)
		return l == nil || l.compaction().running != running
	})
	if len(all) == 0 || g.one(20) {
		return g.target(m)
	}
	return pick(g, all...)
}

func (g *Gen) beginCompaction(m *Model) any {
	return beginCompaction{some(g, func() passRef {
		ref := passRef{target: g.compactedTarget(m, g.one(4))}
		if l := m.log(ref.target); l != nil && g.one(6) {
			ref.Pass = natural(l.compaction().number)
		}
		return ref
	}), g.maxWait()}
}

// compactBatches usually goes on with a pass for a few ranges. It tries each on a copy to see where the next begins.
func (g *Gen) compactBatches(m *Model) any {
	r, at := compactRequest{ObjectKey: g.key(m), Uploader: int32(g.r.Intn(3))}, g.compactedTarget(m, true)
	if len(m.files) > 0 && g.one(6) {
		if f := pick(g, m.files...); f.merge != nil {
			if again, ok := f.merge.request.(compactRequest); ok {
				return again
			}
		}
	}
	trial := m.Clone()
	for range 1 + g.r.Intn(3) {
		b := compactBatch{target: at, ByteOffset: int64(r.FileSize), Extends: g.one(2), Unread: none}
		if l := trial.log(at); l != nil {
			g.compactRange(l, &b)
		}
		trial.compactBatch(&file{id: m.nextFileID + 1}, b)
		r.Batches, r.FileSize = append(r.Batches, b), r.FileSize+b.ByteSize+natural(g.upTo(5)/5)
		if b.Last {
			at = g.compactedTarget(trial, true)
		}
	}
	return r
}

func (g *Gen) compactRange(l *log, b *compactBatch) {
	c := l.compaction()
	b.Pass, b.Base, b.End = c.number-g.upTo(30)/30, natural(l.passPosition()), l.passPosition()
	for _, x := range l.batches[l.above(clean):] {
		if x.baseOffset >= c.end && !g.one(20) || b.Replaced > 0 && g.one(3) {
			break
		}
		b.Replaced, b.ReplacedBytes, b.End = b.Replaced+1, b.ReplacedBytes+natural(x.byteSize), x.lastOffset+1
		if x.lastOffset > x.baseOffset && (x.lastOffset >= c.end || g.one(6)) {
			b.End, b.ReplacedBytes = max(x.baseOffset+1, min(c.end, x.lastOffset)), b.ReplacedBytes-natural(x.byteSize/2)
			break
		}
	}
	b.ByteSize, b.MaxTime = natural(1+g.upTo(200)), pick(g, 0, -1, g.clockMs-g.upTo(5000), g.clockMs-g.upTo(5000))
	b.Last = b.End >= c.end && !g.one(4) || g.one(10)
	if b.Replaced == 1 && g.one(3) {
		b.ByteOffset = inPlace
	}
	if g.one(2) {
		b.TombstonesEnd = natural(max(0, b.End-g.upTo(3)))
	}
	if g.one(10) {
		b.Unread = int64(b.Base)
	}
}
