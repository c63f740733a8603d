package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// apis is the table for tests that go through all requests.
var apis = newAPITable()

func TestMistakesInTheTablePanic(t *testing.T) {
	line := apis[apiVersionsKey]
	require.PanicsWithValue(t, "broker: the table has ApiVersions twice", func() { tableOf(line, line) })
	line.needs = needs{}
	require.PanicsWithValue(t, "broker: the table does not say what ApiVersions needs", func() { tableOf(line) })
}
