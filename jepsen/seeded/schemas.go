package main

import (
	"github.com/cpnode/cpnode/jepsen/schemas"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

var schemaBugs = []mutation.Row{
	{"schemas: append without a condition", "registry/internal/journal/client.go",
		"ProducerID: p.id,", "ProducerID: -1,", workload("schemas", "calm", schemas.TwoSchemas)},
	{"schemas: lost ids given again", "registry/internal/journal/ids.go",
		"v.lineage.LeaderEpoch > m.LeaderEpoch", "v.lineage.LeaderEpoch < 0", workload("schemas", "restore", schemas.TwoSchemas)},
	{"schemas: the highest id goes with the topic", "registry/internal/journal/recorded_ids.go",
		"index.UsedID(response.HighestID)", "index.UsedID(0)", workload("schemas", "topic-deleted", schemas.TwoSchemas)},
}
