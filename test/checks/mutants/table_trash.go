package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// trashMutations are those of topics that can be brought back.
var trashMutations = []mutation.Row{
	{"topic purged before its time", "ops/topics_release.go",
		"if purgeAt > asOfMs {", "if purgeAt > asOfMs+1 {", test("./ops", "TestPurgeWaitsForThePurgeTime")},
	{"topic brought back over another of its name", "ops/topics_undelete.go",
		"return checkNewTopic(tx, c.id, name)", "return nil, nil", test("./ops", "TestUndeleteUnderAnotherName")},
	{"topic purged by a clock in doubt", "ops/write_ages.go",
		"return purgeWithoutRelease{r}", "return r", test("./ops", "TestTrashStaysWhileAgesAreUnknown")},
}
