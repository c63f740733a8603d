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
