package main

import (
	"strings"
	"testing"
)

func (g *guardedNode) testLagOfStoppedGroups(t *testing.T) {
	tenRecords := strings.Repeat("job\n", 10)
	runSteps(t, []step{
		{exitOK, "", "topic create t-widened --partitions 1" + g.admin, "t-widened"},
		{exitOK, "", "group reset g-stopped-share --share --topic t-widened --to end --yes" + g.admin, "new share group"},
		{exitOK, "", "group reset g-stopped --topic t-widened --to end --yes" + g.admin, "new group"},
		{exitOK, "", "topic alter t-widened --partitions 2 --yes" + g.admin, "2 partitions"},
		{exitOK, tenRecords, "topic produce t-widened --partition 1" + g.admin, ""},
		{exitOK, "", "group describe g-stopped-share" + g.admin, `(?s)lag 10 records.*t-widened +1 +- +10 +10 `},
		{exitOK, "", "group describe g-stopped" + g.admin, `(?s)lag 10 records.*t-widened +1 +- +10 +10 `},
		{exitOK, "", "topic delete t-widened --yes" + g.admin, ""},
		{exitOK, "", "group describe g-stopped-share" + g.admin, `(?s)in the trash.*t-widened +0 +0\n`},
		{exitOK, "", "group describe g-stopped -o json" + g.admin, `(?s)"trashed_offsets": .*"topic": "t-widened"`},
		{exitOK, "", "group delete g-stopped g-stopped-share --yes" + g.admin, "deleted"},
	})
}
