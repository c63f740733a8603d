package ops_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

var example = regexp.MustCompile("(?s)```http\nPOST /v1/([a-z-]+)\n(.+?)\n\n200\n(.+?)\n```")

// The examples of docs/operations.md are one story: what it shows is what happens.
func TestDocumentedExamples(t *testing.T) {
	text, err := os.ReadFile("../docs/operations.md")
	require.NoError(t, err)
	for level := ops.TiersLevel - 1; level <= ops.NewestFeatureLevel; level++ {
		n := newNode(t, ops.DefaultSettings())
		n.level(uint64(level))
		if level < ops.CompactionLevel { // no topic gets a mark
			before, _, _ := strings.Cut(string(text), "\n# Compaction\n")
			n.followExamples(before)
			continue
		}
		shown := n.followExamples(string(text))
		for _, op := range ops.All() {
			require.True(t, shown[op.Name], "%s has no example", op.Name)
			require.Contains(t, string(text), "\n## "+op.Name+"\n")
		}
	}
}

func (n *node) followExamples(text string) map[string]bool {
	t, shown := n.t, map[string]bool{}
	for i, m := range example.FindAllStringSubmatch(text, -1) {
		op, request, want := m[1], m[2], m[3]
		answer, code := n.do(op, 1_700_000_000_000+1000*int64(i), []byte(request))
		require.Empty(t, string(code), "%s %s", op, request)
		require.Equal(t, canonical(t, []byte(want)), canonical(t, answer), "%s %s", op, request)
		shown[op] = true
	}
	return shown
}
