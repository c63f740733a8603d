package api

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// The page shows the trace that TestExamples replays.
func TestExamplesPage(t *testing.T) {
	const file = "../docs/operation-examples.md"
	var page strings.Builder
	page.WriteString(
		"# HTTP API examples\n\nThese requests follow each other on an empty state. [The reference](operations.md) has their rules. " +
			"`make docs` generates this page from `api/examples.jsonl`, which a test replays.\n")
	shown := map[string]bool{}
	for _, line := range readTrace(t, "examples.jsonl") {
		if !shown[line.Op] {
			fmt.Fprintf(&page, "\n## %s\n", line.Op)
		}
		shown[line.Op] = true
		fmt.Fprintf(&page, "\n```http\nPOST /v1/%s\n%s\n\n200\n%s\n```\n", line.Op, line.Request, line.Response)
	}
	for _, op := range ops.All() {
		require.True(t, shown[op.Name], "%s has no example", op.Name)
	}
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(page.String()), 0o644))
	}
	written, err := os.ReadFile(file)
	require.NoError(t, err)
	require.True(t, page.String() == string(written), "run make docs")
}
