package main

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/cpnode/cpnode/internal/policy"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const introduction = `# Operations

The rules of each operation of the [HTTP API](http-api.md). ` + "`make docs`" + ` generates this page from the comments of the Go
request types. [Feature levels](feature-levels.md) matter only in a cluster that is not fully upgraded.
`

const adminIntroduction = `
# Cluster and workers

These have no log entries of their own. Any node accepts them, and the leader responds.
`

// page is the reference of all operations, by name.
func page(operations, admin []method) []byte {
	levels := map[string]uint64{}
	for _, op := range ops.All() {
		levels[op.Name] = op.FeatureLevel
	}
	out := bytes.NewBufferString(introduction)
	out.WriteString(writeProperties())
	for _, m := range operations {
		out.WriteString(m.section())
		if level := levels[m.Operation()]; level > 1 {
			fmt.Fprintf(out, "\nIt requires feature level %d.\n", level)
		}
	}
	out.WriteString(adminIntroduction)
	for _, m := range admin {
		out.WriteString(m.section())
	}
	return out.Bytes()
}

// writeProperties is the table of what each write declares in ops/operations.go. Since a test compares the page with the code, a
// change of a declaration shows in its commit as a change of the manual.
func writeProperties() string {
	var table strings.Builder
	table.WriteString(`
The table shows which writes are audited, which the Go client sends again after an unknown outcome, and which still run when a
node's disk is full or the cluster is [read-only](disaster-recovery.md). [Access control](access.md) has the permissions.

| write | audited | retried | full disk | read-only cluster |
| --- | --- | --- | --- | --- |
`)
	word := func(holds bool, text string) string {
		if holds {
			return text
		}
		return "-"
	}
	for _, op := range ops.All() {
		if !op.IsWrite() {
			continue
		}
		runsReadOnly := ops.WriteRefusal(store.Lineage{Archive: store.ArchiveReadOnly}, op) == nil
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s | %s |\n", op.Name, word(op.Policy().Audit == policy.Audited, "yes"),
			word(op.Policy().Retry == policy.Idempotent, "yes"), word(op.RunsWhenFull, "runs"), word(runsReadOnly, "runs"))
	}
	return table.String()
}

// listItem is where gofmt begins one.
var listItem = regexp.MustCompile(`(?m)^ +(- |\d\. )`)

// section turns "CommitFileRequest assigns offsets" into "Assigns offsets", under the operation's name.
func (m *method) section() string {
	text := strings.TrimPrefix(m.Text, m.Name+"Request ")
	return fmt.Sprintf("\n## %s\n\n%s%s", m.Operation(), strings.ToUpper(text[:1]), listItem.ReplaceAllString(text[1:], "$1"))
}
