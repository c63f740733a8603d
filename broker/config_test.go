package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Where each record is a row, a longer interval adds latency and saves nothing until an object has every partition.
func TestDefaultRowBudgetLetsOneOfThreeBrokersTake20MBOfSingleRecords(t *testing.T) {
	require.Greater(t, DefaultConfig().RowsPerSecond/3, int64(20e6)/1024)
}
