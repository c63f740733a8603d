package broker

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var updatePage = flag.Bool("update-page", false, "write docs/api-versions.md")

func TestAPIVersionsPage(t *testing.T) {
	const file = "../docs/api-versions.md"
	page := "# API versions\n\nThe Kafka requests that brokers serve. `make docs` generates this page from their table.\n\n" +
		"| key | request | versions |\n| --- | --- | --- |\n"
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		s := apis[key]
		page += fmt.Sprintf("| %d | %s | %d to %d |\n", key, s.name, s.min, s.max)
	}
	if *updatePage {
		require.NoError(t, os.WriteFile(file, []byte(page), 0o644))
	}
	written, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run make docs")
}
