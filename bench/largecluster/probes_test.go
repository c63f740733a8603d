package largecluster

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The test of the commands is in cmd/cpnode.
func TestEveryRouteOfTheWebUIHasAProbe(t *testing.T) {
	covered := map[string]bool{}
	for _, p := range Probes() {
		for _, path := range p.Covers {
			covered[path] = true
		}
	}
	for _, table := range []struct{ dir, entry, prefix string }{
		{"api", `routes\[consolePath\+"([a-z-]+)"\]`, "/ui/api/"},
		{"api", `(?m)^\t"([a-z-]+)": +(?:filtered\(|runVisible)`, "/ui/api/"},
		{"server/internal/action", `(?m)^\t"([a-z-]+)": +\{`, "/ui/api/actions/"},
	} {
		routes := regexp.MustCompile(table.entry).FindAllStringSubmatch(sourceOf(t, table.dir), -1)
		require.NotEmpty(t, routes, "%s no longer matches the routes in %s", table.entry, table.dir)
		for _, route := range routes {
			path := table.prefix + route[1]
			assert.NotEqual(t, covered[path], Unprobed()[path] != "", "%s needs either a probe or a reason in Unprobed", path)
		}
	}
}

// sourceOf returns the code of a package, without its tests.
func sourceOf(t *testing.T, dir string) string {
	files, err := filepath.Glob(filepath.Join("../..", dir, "*.go"))
	require.NoError(t, err)
	var source strings.Builder
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			content, err := os.ReadFile(file)
			require.NoError(t, err)
			source.Write(content)
		}
	}
	return source.String()
}

func TestProbesHaveDistinctNames(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range Probes() {
		require.False(t, seen[p.Name], p.Name)
		seen[p.Name] = true
	}
	require.True(t, seen[ApplyProbe])
	require.True(t, seen[GroupListProbe])
}

// A rejected request is cheap, and would pass every target.
func TestNestedErrorCodesFailAProbe(t *testing.T) {
	response := &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
		{}, {Partitions: []kmsg.ListOffsetsResponseTopicPartition{{}, {ErrorCode: kerr.TopicAuthorizationFailed.Code}}},
	}}
	require.ErrorIs(t, checked(response, nil), kerr.TopicAuthorizationFailed)
	require.NoError(t, firstError(reflect.ValueOf(response), []*kerr.Error{kerr.TopicAuthorizationFailed}))
	require.Error(t, checked(&ops.DescribeTopicResponse{Error: ops.UnknownTopicOrPartition}, nil))
	require.NoError(t, checked(&ops.DescribeTopicResponse{Error: ops.None}, nil))
}
