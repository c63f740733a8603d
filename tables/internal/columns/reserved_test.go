package columns

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// PyIceberg cannot read a file that has one of these columns.
func TestNamesOfArrowsColumnsGetASuffix(t *testing.T) {
	for _, name := range []string{"__filename", "__fragment_index", "__batch_index", "__last_in_fragment"} {
		value := &datum.Type{Kind: datum.Struct, Fields: []datum.Field{{Name: name, Type: datum.Of(datum.Int)}}}
		assert.Equal(t, name+"_2", New().Evolve(New().RowType(nil, value)).Root.Children[Builtins].Name)
	}
}
