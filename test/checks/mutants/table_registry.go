package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// registryMutations are those of the schema registry.
var registryMutations = []mutation.Row{
	{"another broker's batch taken for one's own", "registry/internal/journal/update.go",
		"if j.awaited.Load() != nil {", "if j.awaited.Load() != nil && j.refused.generation < 0 {",
		test("./registry", "TestAnOvertakenBatchIsNotAppended")},
	{"two restores of one state give the same ids", "registry/internal/journal/ids.go",
		"claims*restoreGap", "min(claims, 1)*restoreGap", test("./registry", "TestRestoresGiveDisjointIDs")},
	{"id of a compacted schema given again", "registry/internal/index/apply.go",
		"max(x.marker.MaxID, r.Marker.MaxID)", "x.marker.MaxID", test("./registry/internal/index", "TestTheMarkerKeepsTheHighestID")},
	{"another registry's text registered twice", "registry/internal/catalog/identity.go",
		"p.Normalize || stored.Foreign", "p.Normalize", test("./registry", "TestRecordsOfOtherRegistries")},
	{"every version of a referenced subject readable", "registry/internal/rest/permissions.go",
		"err == nil && q.mayRead(view.Index, v) {", "err == nil {", test("./registry", "TestAReadableSchemaIncludesItsReferences")},
	{"the registry's topic changed without alter", "access/reserved.go",
		"!g.Reserves(right) ||", "g != nil ||", test("./registry", "TestChangingTheTopicNeedsAlterOnTheCluster")},
}
