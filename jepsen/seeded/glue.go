package main

import "github.com/cpnode/cpnode/test/framework/mutation"

var glueBugs = []mutation.Row{
	{"glue: a drill publishes", "server/internal/glue/state.go", "c.mayPublish = ops.OwnsTables(lineage)", "c.mayPublish = true",
		withFeature("glue", "a drill publishes to Glue")},
	{"glue: an erasure completes early", "server/internal/glue/publisher.go",
		"		record.BehindSince = 0\n", "		record.BehindSince = 0\n		record.Erased = t.Erased\n",
		withFeature("glue,erasures", "an erasure is complete while Glue has an older pointer")},
	{"glue: the sweeper does not wait", "tables/sweeper.go", "if awaitsGlue(&t) {", "if false {",
		withFeature("glue", "Glue refers to deleted files although it is up")},
}
