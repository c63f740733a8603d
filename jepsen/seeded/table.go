package main

import (
	"slices"

	"github.com/cpnode/cpnode/jepsen/checker"
	compacted "github.com/cpnode/cpnode/jepsen/compaction/verify"
	grouped "github.com/cpnode/cpnode/jepsen/groups/verify"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

var bugs = slices.Concat(
	clusterBugs, simulatedBugs, migrationBugs, shareBugs, schemaBugs, tableBugs, mirrorBugs, progressBugs, leakBugs, raceBugs,
	glueBugs,
)

var clusterBugs = []mutation.Row{
	{"linearizable read of a node that thinks it leads", "raftnode/view.go",
		"\tr, err := n.confirmer.awaitRound(ctx)\n",
		"\tif n.leadership.activeTerm() != nil {\n\t\treturn nil\n\t}\n\tr, err := n.confirmer.awaitRound(ctx)\n",
		faults(40, checker.CheckFresh, "pause")},
	{"linearizable read from any node's state", "raftnode/view.go",
		"if o.Level == Linearizable {", "if o.Level == Linearizable && ctx == nil {",
		faults(40, checker.CheckLinearizable, "pause")},
	{"unknown outcome said to be refused", "raftnode/propose.go",
		"return outcomeUnknown(\"%v\", err)", "return ErrNotLeader", faults(40, checker.CheckRefused)},
	{"stale read that does not wait for min_index", "raftnode/view.go",
		"n.fsm.Wait(ctx, least)", "n.fsm.Wait(ctx, min(least, 1))", faults(6, checker.CheckMinIndex)},
	{"producer's batch accepted twice", "ops/commit_plan.go",
		"\t\tif e := findDuplicate(s, b); e != nil {\n" +
			"\t\t\treturn outcomeDuplicate, e, nil\n" +
			"\t\t}\n" +
			"\t\tif s.Count > 0 && b.BaseSequence != nextSequence(s.Entries[s.Count-1].LastSequence) && " +
			"!part.skipsLostBatches(s, b) {",
		"\t\tif s.Count > 0 && findDuplicate(s, b) == nil && b.BaseSequence != " +
			"nextSequence(s.Entries[s.Count-1].LastSequence) && !part.skipsLostBatches(s, b) {",
		faults(20, checker.CheckRetries)},
	{"producer's batch forgotten", "ops/commit_plan.go",
		"if e := findDuplicate(s, b); e != nil {", "if e := findDuplicate(s, b); e != nil && e.BaseSequence < 0 {",
		faults(20, checker.CheckAnswers)},
	{"delete-records answered and not done", "ops/logs_delete_records.go",
		"d.log.LogStartOffset = max(d.log.LogStartOffset, start)",
		"d.log.LogStartOffset = max(d.log.LogStartOffset, min(start, first.BaseOffset))",
		faults(6, checker.CheckLogStart)},
	{"delete-records takes the batch that straddles", "ops/logs_delete_records.go",
		"return b.LastOffset < d.target }", "return b.BaseOffset < d.target }", faults(6, checker.CheckLinearizable)},
	{"a file's references not counted down", "store/files.go",
		"s.value.BatchCount--\n\tif s.value.BatchCount > 0 {", "if s.value.BatchCount > 0 {",
		faults(6, checker.CheckFiles)},
	{"a file goes with its first batch", "store/files.go",
		"if s.value.BatchCount > 0 {", "if s.value.BatchCount != 1 {",
		owners(15, "file of a batch is missing")},
	{"another leader in the same epoch, seen by brokers", "ops/partitions.go",
		"if newEpoch || r.Leader != p.reg.Leader {", "if newEpoch {", everyone(8, checker.CheckLeaders)},
	{"flag before the prefix is in remote storage", "ops/switch_commit_prefix.go",
		"return r.HighestRemoteOffset >= seal-1 ||", "return r.HighestRemoteOffset >= 0 ||",
		everyone(15, checker.CheckEarlyFlag)},
	{"a wiped node takes itself for the one that it was", "raftnode/datadir/identity.go",
		"if _, err := io.ReadFull(rand.Reader, id.Instance[:]); err != nil {",
		`if _, err := io.ReadFull(io.MultiReader(strings.NewReader(strings.Repeat(nodeID, len(id.Instance))), rand.Reader), ` +
			`id.Instance[:]); err != nil {`,
		tour("without a majority")},
	{"a wiped node is taken back as a voter", "raftnode/member_join.go",
		`return addLearner(p.ServerID(), raft.ServerAddress(addr), "joins")`,
		`return addVoter(p.ServerID(), raft.ServerAddress(addr), "joins")`,
		tour("votes without having been a learner")},
	{"a removed node is not told", "raftnode/member_report.go",
		"\treturn statusRemoved\n", "\treturn statusUnknown\n", tour(`to say "was removed from the cluster"`)},
	{"an address that changed is not written down", "raftnode/member_reconcile.go",
		"m.nextReplacement, m.nextAddressUpdate, m.nextPromotion", "m.nextReplacement, m.nextPromotion", tour("each at its address")},
	{"a recovered cluster keeps its id", "raftnode/datadir/recover.go",
		"copy(next.Cluster[:], h[:])", "_ = h", tour(`to say "belongs to cluster"`)},
	{"delete-records takes the batch that straddles, from Kafka clients", "ops/logs_delete_records.go",
		"return b.LastOffset < d.target }", "return b.BaseOffset < d.target }", kafka(10, checker.CheckKept)},
	{"refused records written all the same", "broker/produce.go",
		"		p.rejectedTopics = append(p.rejectedTopics, info)\n",
		`		p.rejectedTopics = append(p.rejectedTopics, info)
		b.writer.Add(new(write.Sender), []*write.Batch{{Log: ops.LogRef{TopicID: info.TopicID, Partition: sent.Partition}, Records: sent.Records,
			Deadline: time.Now().Add(minProduceTimeout), Done: func(write.Result) {}}})
`,
		kafka(10, checker.CheckSent)},
	{"Kafka producer's batch accepted twice", "ops/commit_plan.go",
		"\t\tif e := findDuplicate(s, b); e != nil {\n" +
			"\t\t\treturn outcomeDuplicate, e, nil\n" +
			"\t\t}\n" +
			"\t\tif s.Count > 0 && b.BaseSequence != nextSequence(s.Entries[s.Count-1].LastSequence) && " +
			"!part.skipsLostBatches(s, b) {",
		"\t\tif s.Count > 0 && findDuplicate(s, b) == nil && b.BaseSequence != " +
			"nextSequence(s.Entries[s.Count-1].LastSequence) && !part.skipsLostBatches(s, b) {",
		kafka(30, checker.CheckOnce)},
	{"idempotent producers share the id that they name", "broker/init_producer_id.go",
		"	var id [8]byte\n",
		`	if r.ProducerID >= 0 {
		response.ProducerID, response.ProducerEpoch = r.ProducerID, r.ProducerEpoch+1
		return response
	}
	var id [8]byte
`,
		calm(5, checker.CheckKept)},
	{"merged batches change places", "broker/merge/object.go",
		"	for position, one := range mergelayout.Place(", "slices.Reverse(r.rows)\nfor position, one := range mergelayout.Place(",
		kafka(80, checker.CheckOrder, "transfer")}, // 32 batches of a partition are merged
	{"inline: a small buffer overtakes a large one of its partition", "broker/internal/write/path.go",
		"return pathObject, costsNoTime", "return fastest, true || costsNoTime",
		small("a record of slow-puts is out of its place")},
	{"inline: a repeat goes by the bucket without a fence", "broker/internal/write/commit.go",
		"if w.fence(ctx, request.ObjectKey) && elapsed", "if elapsed", small("a record of late-commits is out of its place")},
	{"memory of an object gives its beginning", "broker/internal/read/plan.go",
		"Range(r.ByteOffset-r.span.extent.from, ", "Range(0, ", calm(10, checker.CheckPolled)},
	{"fetch passes over a batch of one record", "broker/internal/read/fetch.go", // not the first: consumers would stall, not skip
		"\t\tcase b.empty():", "case b.LastDelta() == 0 && p.size > 0 && b.offset%2 == 0:\ncase b.empty():",
		calm(8, checker.CheckGaps)},
	{"a commit wakes the fetches of only one of its partitions", "broker/internal/read/notifier.go",
		"range changes.Logs {", "range changes.Logs[:min(1, len(changes.Logs))] {", calm(8, checker.CheckDelivered)},
	{"a fetch session drops an idle partition", "broker/internal/read/session.go",
		"p.active = false\n\t\tdefault:",
		"p.active = false\nif s.epoch > 5 && p.index == 5 { s.remove(p); s.charge() }\ndefault:",
		calm(8, checker.CheckDelivered)},
	{"rows are cached beyond their merge", "broker/internal/read/plan.go",
		"func (c *cache) spansOf(cursors []*cursor) []*span {\n",
		`var cachedRows = map[[2]any]row{}

func (c *cache) spansOf(cursors []*cursor) []*span {
	c.mu.Lock()
	for _, cursor := range cursors {
		for i, r := range cursor.rows {
			if old, ok := cachedRows[[2]any{cursor.log, r.BaseOffset}]; ok {
				cursor.rows[i] = old
			} else if len(r.Bytes) == 0 {
				cachedRows[[2]any{cursor.log, r.BaseOffset}] = row{FoundBatch: r.FoundBatch}
			}
		}
	}
	c.mu.Unlock()
`,
		calm(25, checker.CheckGaps)},
	{"careless: a batch's largest timestamp is believed", "broker/batch_validation.go",
		"	b.SetCreateTime(found.Max)\n", "", calm(8, checker.CheckKept, "--careless")},
	{"careless: a batch's records are not read", "broker/batch_validation.go",
		"	case err != nil:\n", "	case err != nil && a.appendTime:\n", calm(5, checker.CheckValidated, "--careless")},
	{"careless: a sequence of -1 fails the batches of other producers", "broker/batch_validation.go",
		"b.ProducerID() >= 0 && b.Sequence() < 0:", "b.ProducerID() >= 0 && b.Sequence() < -1:",
		withoutWritersCheck(calm(5, checker.CheckIsolated, "--careless"))},
	{"careless: offset metadata fails the commits of other groups", "broker/group/commits.go",
		"o.Metadata = validText(o.Metadata)", "o.Metadata = o.Metadata", calm(10, checker.CheckIsolated, "--careless")},
	{"damage: fetch checks no checksum", "broker/internal/read/row.go",
		"case !isValidBatch(b.Batch):\n\t\t\t\treturn errDamaged\n", "", calm(8, checker.CheckKept, "--damage")},
	{"damage: merging checks no row", "broker/merge/internal/rewrite/transfer.go",
		"one.Damage = one.Convert()", "_ = one.Convert()\none.Damage = nil", calm(15, checker.CheckKept, "--damage")},
	{"damage: a truncated object stops merging", "broker/merge/internal/rewrite/transfer.go",
		"err = r.readTruncated(ctx, e, into)", "return err", calm(35, checker.CheckMerging, "--damage")},
	{"all members of a group are given the same partitions", "broker/group/sync.go",
		"if m := g.members[a.MemberID]; m != nil {", "for _, m := range g.members {",
		kafka(60, checker.CheckOwners, "transfer")},
	{"commits of groups answered before they are carried out", "broker/group/commits.go",
		"last := g.lastCommit(w.Member)", "w.finish(0)\n\tlast := g.lastCommit(w.Member)",
		kafka(40, checker.CheckResumed)},
	{"delete-records answered and not done, for Kafka clients", "ops/logs_delete_records.go",
		"d.log.LogStartOffset = max(d.log.LogStartOffset, start)",
		"d.log.LogStartOffset = max(d.log.LogStartOffset, min(start, first.BaseOffset))",
		kafka(10, checker.CheckStarts)},
	{"a node that waits for who reads its log", "internal/base/asyncwriter/asyncwriter.go",
		"await(written, grace, w.fallBehind)", "<-written", everyone(2, checker.CheckServed, nemesis.KindSlow)},
	{"entries applied by the local clock", "fsm/fsm.go",
		"		return ops.Apply(tx, e)\n",
		`		now, end := context.WithTimeout(context.Background(), 0)
		defer end()
		at, _ := now.Deadline()
		e.NowMs = at.UnixMilli()
		return ops.Apply(tx, e)
`,
		seeds(10, "has the same digest")},
	{"a record before its state is synced", "store/internal/engine/point.go",
		`	if err := e.disk.syncDB(e.path, p.db); err != nil {
		return e.failSync(err)
	}
	if err := e.records.write(&rec)`,
		`	if err := e.records.write(&rec)`, seeds(40, "the cluster is not whole again")},
	{"the log compacted past what the state on disk holds", "fsm/snapshot.go",
		"if err := f.writeAll(); err != nil {\n\t\treturn nil, err",
		"if err := f.flush(); err != nil {\n\t\treturn nil, err", seeds(40, "digest")},
	{"pages of the newest record written over", "store/internal/engine/point.go",
		"e.pinned, p.tx = p.tx, nil", "e.pinned = nil", seeds(40, "damaged")},
	{"new records deleted by a clock that was wrong after a boot", "raftnode/clock_age.go",
		"wait := need - k.stableFor(steady)", "wait := need - need - 0*k.stableFor(steady)",
		seeds(20, "and was to be kept for")},
	{"new records deleted by processes whose clocks were wrong at their start", "raftnode/clock_age.go",
		"wait := need - k.stableFor(steady)", "wait := need - need - 0*k.stableFor(steady)",
		everyone(4, checker.CheckRetention, nemesis.KindBoot)},
	{"batches pruned for other records in remote storage", "ops/tiers.go",
		"sealedByOperator(&r) && l.RemoteCleaned == 0", "sealedByOperator(&r) && l.RemoteCleaned < 0",
		seeds(10, "remote storage has the log's own records below")},
	{"switch after an unclean election, with the lost records in remote storage", "ops/switch_begin.go",
		"case p.reg.TwoLineages:", "case p.reg.TwoLineages && p.reg.Leader < 0:",
		seeds(10, "remote storage has the log's own records below")},
	{"fenced object committed", "ops/commit_replay.go",
		"if fenced && nowMs < until {", "if fenced && nowMs > until {",
		seeds(5, "was safe to delete for ever")},
	{"entries of a restart applied twice", "fsm/fsm.go",
		"if entry.Index <= tx.Meta().AppliedIndex {", "if entry.Index == 0 {", seeds(20, "has stopped by itself")},
	{"another leader in the same epoch", "ops/partitions.go",
		"if newEpoch || r.Leader != p.reg.Leader {", "if newEpoch {", seeds(5, checker.CheckLeaders)},
	{"linearizable read from any node's state, simulated", "raftnode/view.go",
		"if o.Level == Linearizable {", "if o.Level == Linearizable && ctx == nil {", seeds(40, checker.CheckFresh)},
	{"every read is a stale one, simulated", "api/embedded.go",
		"e.dispatch(ctx, identity, op, req, o.read)",
		"e.dispatch(ctx, identity, op, req, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: o.read.MinIndex})",
		seeds(3, checker.CheckOwned)},
	{"unknown outcome said to be refused, simulated", "raftnode/propose.go",
		"return outcomeUnknown(\"%v\", err)", "return ErrNotLeader", seeds(10, checker.CheckRefused+"|"+checker.CheckLinearizable)},
	{"stale read that does not wait for min_index, simulated", "raftnode/view.go",
		"n.fsm.Wait(ctx, least)", "n.fsm.Wait(ctx, min(least, 1))", seeds(3, checker.CheckMinIndex)},
	{"a file's references not counted down, simulated", "store/files.go",
		"s.value.BatchCount--\n\tif s.value.BatchCount > 0 {", "if s.value.BatchCount > 0 {", seeds(3, "batch_count")},
	{"archive: uncommitted entry archived", "archive/upload.go",
		"for ; w.next <= committed.AppliedIndex && !w.pending.Full(); w.next++ {",
		"for ; (w.next <= committed.AppliedIndex || w.node.Entry(w.next, &entry) == nil) && !w.pending.Full(); w.next++ {",
		recovery("minority,minority,minority", "the archive does not replay to the cluster's state")},
	{"archive: floor committed before the look for the end", "archive/floor.go",
		"	if err := w.lookForEnd(ctx); err != nil {\n",
		"	if err := w.update(ctx, ops.UpdateArchive{State: store.ArchiveOwned, Claim: w.owner.Number, Floor: floor}); err != nil {\n" +
			"		return err\n	}\n	if err := w.lookForEnd(ctx); err != nil {\n",
		recovery("overtaken", "the floor passed the restored entry")},
	{"archive: nothing read after the claim", "archive/restore.go",
		"if err == nil && !r.ReadOnly {",
		"if err == nil && !r.ReadOnly && path == \"\" {", recovery("alive", "a loss beyond the objective")},
	{"archive: stale disk takes over", "archive/restored.go",
		"if err != nil || !ahead {", "if err != nil || !ahead || newest > 0 {",
		recovery("stale", "a stale disk took over from a newer archive")},
	{"archive: hole skipped", "archive/internal/replay/replay.go",
		"r.Last < c.SettledTail():", "r.Last > c.SettledTail():", recovery("outage", "a hole was skipped")},
	{"archive: a gap that is too short", "raftnode/datadir/gap_size.go", "+margin+z.extraOffsets, maxOffsetGap)", "+margin, 2)",
		tool{simulator, []string{"--brokers", "--with", "restore", "--seed", "1", "--for", "10m", "--tries", "0"},
			"an offset is used twice"}},
	{"archive: objects of earlier clusters not merged", "ops/batches_find_to_merge.go",
		" || IsBrokerKey(key)", "", recovery("loss", "objects of earlier clusters are not merged")},
	{"reclaim: an object with a live row is deleted", "broker/merge/reclaim_copy.go",
		"	return r.throttle(ctx, j.bytes, began)\n",
		"	for _, o := range objects {\n		m.transfer.Objects.Delete(ctx, []string{o.request.ObjectKey})\n	}\n" +
			"	return r.throttle(ctx, j.bytes, began)\n",
		recovery("loss", "a needed object is gone")},
	{"orphans: an object is deleted before its commit", "purger/orphans.go",
		"Fence: fence}", "Fence: fence && false}", recovery("late-commit,late-commit", "a needed object is gone")},
	{"txn: a batch's epoch is checked only on arrival", "ops/commit_transactional.go",
		"	case code == ProducerFenced:\n		return m, outcomeInvalidEpoch, nil\n	case code != None:",
		"	case code != None && code != ProducerFenced:",
		transactions("late-batch", verify.BehindMarker)},
	{"txn: a waiting batch joins the next transaction", "ops/commit_transactional.go",
		"case b.ChecksNumber && b.TransactionNumber != m.transaction.Number:", "case b.ChecksNumber && b.TransactionNumber < 0:",
		transactions("late-batch", verify.AbortedRead)},
	{"txn: the number of an EndTxn is ignored", "ops/transactions_end.go",
		"case t.Open() && r.Number != t.Number:", "case t.Open() && r.Number < 0:", transactions("late-end", verify.Torn)},
	{"txn: aborted list from the row's first offset", "ops/batches_find.go",
		"max(r.StartingOffset, abortsFrom)", "max(a.Batches[0].BaseOffset, abortsFrom)",
		withoutReadersFilter(transactions("merge", verify.LostWrite))},
	{"txn: no cut inside a row", "broker/internal/read/fetch.go",
		"case b.offset >= p.end():", "case b.offset >= p.highWatermark:", transactions("merge", verify.OpenRead)},
	{"txn: no marker in the trash", "ops/transactions_markers.go",
		"kept, err = isLiveOrInTrash(&tx.ReadTx, p.Key.Topic)",
		"_, err = isLiveOrInTrash(&tx.ReadTx, p.Key.Topic)", transactions("trash", verify.LostWrite)},
	{"txn: require_stable is ignored", "ops/offsets_get.go",
		"if r.Pending && tx.Meta().Totals.OpenTransactions > 0 {", "if r.Pending && tx.Meta().Totals.OpenTransactions < 0 {",
		transactions("pending-offsets", verify.Duplicate)},
	{"txn: restore without fencing", "raftnode/datadir/lineage.go",
		"return ops.FenceTransactions(tx, from, rowsPerStep)", "_, err := ops.FenceTransactions(tx, from, 0)\n		return nil, err",
		transactions("restore", verify.FencedCommit)},
	{"compaction: tombstone dropped in its first pass", "broker/merge/internal/compact/pass.go",
		"r.Offset < p.ExpiredBelow", "r.Offset < p.EndOffset", compaction(compacted.EarlyTombstone)},
	{"compaction: aborted records in the table", "broker/merge/internal/compact/pass.go",
		"b.IsControl() || w.isAborted(b)", "b.IsControl()", compaction(compacted.LostValue)},
	{"compaction: open records in the table", "ops/compaction_rules.go",
		"l.LastStableOffset()", "l.HighWatermark", withoutStableListing(compaction(compacted.LostValue))},
	{"compaction: abort kept without marker", "ops/compaction_commit.go",
		"min(b.EndOffset, p.Unread))", "0)", compaction(compacted.LostValue)},
	{"compaction: gap not covered", "broker/merge/internal/compact/output.go",
		"offset-o.covered)", "0)", compaction(compacted.StuckReader)},
	{"compaction: old topic marked", "ops/topics_create.go",
		"|| !wasCompact)", "|| !wasCompact || changed)", compaction(compacted.OldCompacted)},
	{"compaction: the rest of a cut row taken for clean", "ops/compaction_commit.go",
		"return r, r.Part > 0 &&", "r.Whole, r.Part = r.Whole+1, 0\n			return r, true ||", compaction(compacted.StuckReader)},
	{"scaling: a batch overtakes one that was redirected", "broker/internal/redirect/redirect.go",
		"\tp.successors[log] = batch\n", "\tp.successors[log] = noSuccessor\n",
		withoutFirstSequenceCheck(scaling("a broker misses records that mover"))},
	{"groups: grant before release", "broker/group/reconcile.go",
		"			c.awaitRelease(m)\n", "			c.awaitRelease(m)\n			c.free(surplus)\n",
		groups("churn", grouped.TwoOwners)},
	{"groups: answer before the write", "broker/group/changes.go",
		"|| m.unstored.stored {", "|| m.unstored.bytes >= 0 {", groups("held-write", grouped.EpochBack)},
	{"groups: null taken for no partitions", "broker/group/reconcile.go",
		"r.uses != nil && !slices", "r.uses == nil || !slices", groups("churn", grouped.TwoOwners)},
	{"groups: late write applied", "ops/groups_put.go",
		"r.Follows != g.Sequence || ", "", groups("late-writes", grouped.NeedlessMove)},
	{"groups: expression not anchored", "broker/internal/expression/expression.go",
		"`)$`", "`)`", groups("churn", grouped.NotSubscribed)},
	{"groups: classic holdings forgotten at conversion", "broker/group/convert.go",
		"		c.add(row, nil).unstored", "		row.Assigned, row.Revoking = nil, nil\n		c.add(row, nil).unstored",
		groups("convert,convert,convert,convert,convert", grouped.TwoOwners)}, // one conversion does not always show it
}
