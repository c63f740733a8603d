package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// storeHealthMutations break the server's assembly, and its checks of the object store.
var storeHealthMutations = []mutation.Row{
	{"server: inline writes without a gatherer", "server/server.go",
		"s.objects != nil && c.runs(gatherer)", "s.objects != nil", test("./server", "TestDisablingTheGathererDisablesInlineWrites")},
	{"server: a failed start keeps its ports", "server/host.go",
		"return errors.Join(err, h.close())", "return errors.Join(err)", test("./server", "TestFailedStartReleasesItsPorts")},
	{"store health: an idle node puts", "server/internal/storehealth/selftest.go",
		"if isFullTestDue && m.mayWrite() {", "if isFullTestDue || m.mayWrite() {", test("./server", "TestIdleNodeOnlyReadsAndNoticesAFailingStore")},
	{"store health: a failed read proves another store", "server/internal/storehealth/admission.go",
		"case err != nil && !errors.Is(err, objectstore.ErrNotFound):", "case errors.Is(err, objectstore.ErrShort):",
		test("./server", "TestStoreThatDoesNotRespondProvesNothing")},
	{"store health: the wrong store may be written", "server/internal/storehealth/admission.go",
		"if slices.ContainsFunc(s.sharing, vouches) {", "if s.nodes > 0 {", test("./server", "TestNodeWithAnotherPrefixAcceptsNoRecords")},
	{"store health: uploads are not looked up", "server/internal/storehealth/sampling.go",
		"if len(response.MissedBy) > 0 {", "if len(response.MissedBy) < 0 {",
		test("./server", "TestANodeOnAReplicaLeavesAndNamesWhatItHasWrittenThere")},
	{"catch-up: the log is cut during the transfer", "raftnode/member_catch_up.go",
		"if c.keepsLog && (index == 0", "if !c.keepsLog && (index == 0", test("./raftnode", "TestOneTransferOfTheStateSufficesWhileClientsWrite")},
	{"catch-up: an older local snapshot replaces the received one", "raftnode/datadir/snapshots.go",
		"if index < s.receivedIndex {", "if index < 0*s.receivedIndex {", test("./raftnode", "TestASecondTransferOfTheStateIsTheLast")},
	{"slow disk: no comparison with the others", "raftnode/raftlog/slow.go",
		"if p.peersLimit > 0 {", "if p.peersLimit < 0 {", test("./raftnode", "TestADiskIsSlowBesideThoseOfTheOthers")},
	{"archive: a loss waits for the hourly listing", "archive/presence.go",
		"w.listDue || !c.isWhole", "w.listDue", test("./archive", "TestALossInTheArchiveIsNoticedWithinFiveMinutes")},
}
