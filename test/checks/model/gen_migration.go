package model

import "slices"

// migrationGenerators are picked evenly, so those that matter most appear more than once.
var migrationGenerators = slices.Concat(
	slices.Repeat([]generator{{op: "commit-copy", make: (*Gen).commitCopy}}, 4),
	slices.Repeat([]generator{
		{op: "create-topics", make: (*Gen).createCopy},
		{op: "copy-offsets", make: (*Gen).copyOffsets},
		{op: "commit-seal", make: (*Gen).sealCopy},
		{op: "update-migration", make: (*Gen).updateMigration},
	}, 2),
	[]generator{
		{op: "delete-records", make: (*Gen).followStart},
		{op: "get-offsets", make: (*Gen).locateGroups},
		{op: "begin-switch", make: func(g *Gen, m *Model) any { return map[string]any{"topic_id": g.copyTarget(m).TopicID} }},
		{op: "override-switch", make: func(g *Gen, m *Model) any { return override{target: g.copyTarget(m), Seal: -1, Dry: g.one(2)} }},
		{op: "commit-prefix-in-remote-storage", make: (*Gen).flagCopy},
	})

// copyTarget usually names a log that is being migrated.
func (g *Gen) copyTarget(m *Model) target {
	copies := slices.DeleteFunc(m.allLogs(), func(at target) bool { return m.migrating(at.TopicID) == nil })
	if len(copies) == 0 || g.one(20) {
		return g.target(m)
	}
	return pick(g, copies...)
}

// end is a log's high watermark, unless another generator has driven that to an extreme.
func (m *Model) end(at target) int64 {
	if l := m.log(at); l != nil {
		return min(l.highWatermark, 1<<40)
	}
	return 0
}

func (g *Gen) createCopy(m *Model) any {
	r := createTopic{TopicID: g.topicID(), Name: g.topicName(), NumPartitions: partition(1 + g.upTo(1)), Source: pick(g, "a", "a", "b"),
		Config: map[string]string{"cleanup.policy": pick(g, "delete", "compact")}}
	if t := m.topics[r.TopicID]; t != nil {
		r.Name = t.name
	}
	return topicsOf[createTopic]{[]createTopic{r}}
}

func (g *Gen) commitCopy(m *Model) any {
	r := commitCopy{ObjectKey: g.key(m), Uploader: 1}
	r.Partitions = some(g, func() copiedPartition {
		p := copiedPartition{target: g.copyTarget(m), Epoch: int32(g.upTo(3) - 1), CaughtUp: g.one(2), Direct: g.one(2)}
		p.Base = max(0, m.end(p.target)+pick[int64](g, 0, 0, 0, 0, -1, 1))
		next := p.Base
		p.Rows = some(g, func() copiedRow {
			row := copiedRow{r.FileSize, 61 + g.upTo(100), next + g.upTo(4), g.clockMs - g.upTo(1000)}
			g.describeBatch(&p, next, row)
			r.FileSize, next = r.FileSize+row.ByteSize, row.Last+1
			return row
		})
		return p
	})
	return r
}

// describeBatch may make a row one of a transaction, or of a forwarded producer.
func (g *Gen) describeBatch(p *copiedPartition, base int64, row copiedRow) {
	if g.one(2) {
		p.Transactions = append(p.Transactions, copiedTransaction{pick(g, "begin", "commit", "abort"), g.upTo(1), base})
	} else if g.one(2) {
		p.Producers = append(p.Producers, producerEntry{
			ProducerID: g.upTo(producerIDs - 1), Epoch: int16(g.upTo(1)), LastSequence: int32(row.Last - base), Assigned: base,
		})
	}
}

func (g *Gen) followStart(m *Model) any {
	at := g.copyTarget(m)
	return requests[deleteRecords]{[]deleteRecords{{at, m.end(at) + 3 - g.upTo(10), true}}}
}

func (g *Gen) copyOffsets(m *Model) any {
	return groupsOf[copiedGroup]{some(g, func() copiedGroup {
		return copiedGroup{pick(g, "g", "h", "i"), some(g, func() copiedOffset {
			return copiedOffset{g.copyTarget(m), 10 * g.upTo(3), pick(g, "", "", "note")}
		}), g.one(10)}
	})}
}

func (g *Gen) locateGroups(*Model) any {
	return getOffsets{Locate: true, Groups: []groupPartitions{{ID: pick(g, "g", "h", "i"), Partitions: []target{}}}}
}

func (g *Gen) sealCopy(m *Model) any {
	return requests[any]{some(g, func() any {
		at, attempt := g.copyTarget(m), pick[int32](g, 0, 0, 0, 0, 0, -1, 1)
		if t := m.migrating(at.TopicID); t != nil {
			attempt += t.migration.Attempt
		}
		return map[string]any{"topic_id": at.TopicID, "partition": at.Partition, "broker_id": 1, "leader_epoch": attempt,
			"log_start_offset": 0, "diskless_start_offset": m.end(at) - g.upTo(8)/8}
	})}
}

func (g *Gen) flagCopy(m *Model) any {
	var flag commitPrefix
	flag.target = g.copyTarget(m)
	return requests[commitPrefix]{[]commitPrefix{flag}}
}

func (g *Gen) updateMigration(m *Model) any {
	at := g.copyTarget(m)
	r := updateMigration{TopicID: at.TopicID, Action: pick(g, "control", "stop", "resume", "resume", "abandon-source",
		"begin-revert", "revert-progress", "cancel-revert", "end-revert", "end-revert", "finish")}
	if t := m.migrating(at.TopicID); t != nil && g.one(4) {
		r.Version = t.migration.Version + g.upTo(1)
	}
	switch r.Action {
	case "control":
		r.Control = control{SwitchID: "s", QuietMs: g.upTo(9), TimeoutMs: 60, Force: g.one(2), Failure: "f", Fenced: true, FenceEpoch: 2}
		r.Control.Original.Codec = pick(g, "", "lz4")
	case "stop":
		r.Cause, r.Message = pick(g, "gap", "truncated", sourceChanged), pick(g, "a", "b")
	case "revert-progress":
		r.Progress = []revertProgress{{at.Partition, pick(g, "", "1"), pick(g, "1", "2")}}
	}
	return r
}
