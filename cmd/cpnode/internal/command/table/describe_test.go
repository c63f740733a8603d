package table

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/store"
)

func printed(t *describedTable) string {
	var text strings.Builder
	printTable(&output.Printer{Out: &text}, t)
	return text.String()
}

func TestARowWithAnErrorIsNotCalledUndecoded(t *testing.T) {
	table := &describedTable{}
	table.Totals.Undecoded = 1
	require.Contains(t, printed(table), "errors    1 row written with an error in a field or in the whole record")
}

func TestASplitHasOneRemedy(t *testing.T) {
	table := &describedTable{}
	table.Name = "orders"
	table.Split = "n is split"
	require.Contains(t, printed(table), "table rewrite kafka.orders` corrects that")

	table.Missed = store.TableMissed{Rows: 1, Fields: []store.TableMissedField{{Name: "n", Cause: "split", Text: "declare the type"}}}
	require.Contains(t, printed(table), "warning   declare the type\nwarning   n is split\n")
}
