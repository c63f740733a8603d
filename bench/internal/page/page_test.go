package page

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const document = `# Title

| mirror | default | rebuilding |
| --- | ---: | ---: |
| an outdated row | 1 | 2 |

Prose with a | stays.

| run | value |
| --- | --- |
`

func measuredCells() []Cell {
	return []Cell{
		{RunDescription, "commit", "value", "abc"},
		{Mirror, "lag", "rebuilding", "5 s"},
		{Mirror, "CPU", "rebuilding", "0.1 cores"},
		{Mirror, "lag", "default", "4 s"},
	}
}

func TestFillReplacesAllRowsAndKeepsTheRest(t *testing.T) {
	const want = `# Title

| mirror | default | rebuilding |
| --- | ---: | ---: |
| lag | 4 s | 5 s |
| CPU |  | 0.1 cores |

Prose with a | stays.

| run | value |
| --- | --- |
| commit | abc |
`
	for _, before := range []string{document, want} {
		filled, err := Fill(before, measuredCells())
		require.NoError(t, err)
		require.Equal(t, want, filled)
	}
}

func TestFillRejectsARunThatDoesNotMatchThePage(t *testing.T) {
	with := func(cell Cell) []Cell { return slices.Concat(measuredCells(), []Cell{cell}) }
	for want, cells := range map[string][]Cell{
		`the table "run": the run has not measured the column "value"`:      measuredCells()[1:],
		`the table "mirror": the run has not measured the column "default"`: measuredCells()[:3],
		`the page has no table whose first heading is "load"`:               with(Cell{Delivery, "row", "p50", "1 s"}),
		`the page has no column "wide"`:                                     with(Cell{Mirror, "lag", "wide", "6 s"}),
		`the row "lag" has two figures in the column "default"`:             with(Cell{Mirror, "lag", "default", "6 s"}),
	} {
		_, err := Fill(document, cells)
		require.ErrorContains(t, err, want)
	}
}

func TestFillKeepsProseThatTouchesATable(t *testing.T) {
	_, err := Fill(document+"A sentence.\n", measuredCells())
	require.ErrorContains(t, err, "must be followed by an empty line")
}
