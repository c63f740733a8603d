// Package page writes measured figures into the tables of BENCHMARKS.md.
//
// The page owns its prose and the headings of its tables, and a run owns all rows. A figure that no longer has a place on the page is
// an error, and so is a column that the run has not measured, so the page cannot mix the figures of two runs.
package page

import (
	"fmt"
	"slices"
	"strings"
)

// Table identifies a table of the page by the heading of its first column.
type Table string

// The tables of the page.
const (
	BillByClient   Table = "producers"
	BillByLoad     Table = "three Java producers"
	WritePaths     Table = "10 MB/s"
	Delivery       Table = "load"
	Throughput     Table = "at full speed"
	Failover       Table = "pause: median; longest"
	FrozenNode     Table = "pause with a frozen node: median; longest"
	Tables         Table = "topics as tables"
	Mirror         Table = "mirror"
	LargeCluster   Table = "one node"
	ControlPlane   Table = "operations a second"
	RunDescription Table = "run"
)

// Cell is one formatted figure. Column is a heading of the page.
type Cell struct {
	Table             Table
	Row, Column, Text string
}

// Fill returns the document with the rows of all its tables replaced. Rows appear in the order of their first cells.
func Fill(document string, cells []Cell) (string, error) {
	unplaced := map[Table][]Cell{}
	for _, cell := range cells {
		unplaced[cell.Table] = append(unplaced[cell.Table], cell)
	}

	paragraphs := strings.Split(strings.TrimSuffix(document, "\n"), "\n\n")
	for i, paragraph := range paragraphs {
		if !strings.HasPrefix(paragraph, "| ") {
			continue
		}
		lines := strings.Split(paragraph, "\n")
		if slices.ContainsFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "|") }) {
			return "", fmt.Errorf("the table that begins with %q must be followed by an empty line", lines[0])
		}
		headings := strings.Split(strings.Trim(lines[0], "| "), " | ")
		table := Table(headings[0])
		rows, err := formatRows(headings, unplaced[table])
		if err != nil {
			return "", fmt.Errorf("the table %q: %w", table, err)
		}
		const headerLines = 2 // the headings, and their alignment
		paragraphs[i] = strings.Join(append(lines[:min(headerLines, len(lines))], rows...), "\n")
		delete(unplaced, table)
	}

	for _, cell := range cells {
		if unplaced[cell.Table] != nil {
			return "", fmt.Errorf("the page has no table whose first heading is %q", cell.Table)
		}
	}
	return strings.Join(paragraphs, "\n\n") + "\n", nil
}

// formatRows returns the Markdown lines of one table's cells.
func formatRows(headings []string, cells []Cell) (lines []string, _ error) {
	var rows [][]string
	for _, cell := range cells {
		column := slices.Index(headings, cell.Column)
		if column < 1 {
			return nil, fmt.Errorf("the page has no column %q", cell.Column)
		}
		row := slices.IndexFunc(rows, func(texts []string) bool { return texts[0] == cell.Row })
		if row < 0 {
			row = len(rows)
			rows = append(rows, make([]string, len(headings)))
			rows[row][0] = cell.Row
		}
		if rows[row][column] != "" {
			return nil, fmt.Errorf("the row %q has two figures in the column %q", cell.Row, cell.Column)
		}
		rows[row][column] = cell.Text
	}

	for _, heading := range headings[1:] {
		if !slices.ContainsFunc(cells, func(cell Cell) bool { return cell.Column == heading }) {
			return nil, fmt.Errorf("the run has not measured the column %q", heading)
		}
	}
	for _, texts := range rows {
		lines = append(lines, "| "+strings.Join(texts, " | ")+" |")
	}
	return lines, nil
}
