package index

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cpnode/cpnode/registry/internal/records"
)

// In a log from below feature level 9, only the marker has the id of a schema whose records compaction has removed.
func TestTheMarkerKeepsTheHighestID(t *testing.T) {
	x := New()
	for _, id := range []int32{7, 3} {
		x.Apply([]Entry{Prepare(records.OfMarker(&records.Marker{MaxID: id}))})
		assert.EqualValues(t, 7, x.Marker().MaxID)
	}
}

func TestSubjectsAreSortedOnceForEachChange(t *testing.T) {
	x := New()
	add := func(subject string) {
		x.Apply([]Entry{Prepare(records.OfSchema(&records.Schema{Subject: subject, Version: 1, ID: 1, Text: `"int"`}))})
	}
	for _, subject := range []string{"b", "ab", "c", "a"} {
		add(subject)
	}
	assert.Equal(t, []string{"a", "ab"}, x.Subjects("a"))
	assert.Empty(t, x.Subjects("aa"))
	assert.Zero(t, testing.AllocsPerRun(10, func() { x.Subjects("") }))
	add("aa")
	assert.Equal(t, []string{"a", "aa", "ab", "b", "c"}, x.Subjects(""))
	x.Apply([]Entry{Prepare(records.Record{Kind: records.KindSchema, Subject: "b", Version: 1})})
	assert.Equal(t, []string{"a", "aa", "ab", "c"}, x.Subjects(""))
}
