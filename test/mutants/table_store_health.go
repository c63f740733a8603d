package main

import "github.com/cpnode/cpnode/test/mutation"

// storeHealthMutations break the server's assembly, and its checks of the object store.
var storeHealthMutations = []mutation.Row{
	{"server: inline writes without a gatherer", "server/server.go",
		"s.objects != nil && c.runs(gatherer)", "s.objects != nil", test("./server", "TestDisablingTheGathererDisablesInlineWrites")},
	{"server: a failed start keeps its ports", "server/host.go",
		"return errors.Join(err, h.close())", "return errors.Join(err)", test("./server", "TestFailedStartReleasesItsPorts")},
	{"store health: an idle node puts", "server/internal/storehealth/monitor.go",
		"if full && writes {", "if writes {", test("./server", "TestIdleNodeOnlyReadsAndNoticesAFailingStore")},
	{"store health: a failed read proves another store", "server/internal/storehealth/compare.go",
		"case err == nil || errors.Is(err, objectstore.ErrNotFound):\n\t\t\tothers = append(others, member)",
		"case err == nil || !errors.Is(err, objectstore.ErrShort):\n\t\t\treturn true, member.ID", test("./server", "TestStoreThatDoesNotRespondProvesNothing")},
	{"store health: the wrong store may be written", "server/internal/storehealth/compare.go",
		"done := sync.OnceFunc(func() { close(c.compared) })", "done := sync.OnceFunc(func() { close(c.compared) })\n\tif done(); ctx != nil {\n\t\treturn\n\t}",
		test("./server", "TestNodeWithAnotherPrefixAcceptsNoRecords")},
}
