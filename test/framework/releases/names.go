package releases

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Names maps each documented name of one kind to its properties, such as a command to its flags.
type Names map[string][]string

// Add adds a name, or more properties of a name.
func (n Names) Add(name string, properties ...string) { n[name] = append(n[name], properties...) }

// Check fails the test if n is missing a name or a property of the previous release, which file lists in the directory
// testdata/releases/names. If nothing is missing, -add-release replaces the file with n.
func (n Names) Check(t *testing.T, file string) {
	t.Helper()
	path := filepath.Join(Dir(t), "names", file)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	if missing := n.missing(parseNames(string(content))); len(missing) > 0 {
		t.Fatalf("programs that follow the manual of the previous release would break, because these names are missing:\n%s\n"+
			"Restore the names. If the break is deliberate, delete them from %s, and add an upgrade step to the changelog.",
			strings.Join(missing, "\n"), path)
	}
	if Adding(t) != "" {
		require.NoError(t, os.WriteFile(path, []byte(n.format()), 0o644))
		return
	}
	require.NotEmpty(t, content, path)
}

// missing returns the names and properties of released that are not in n.
func (n Names) missing(released Names) (missing []string) {
	for _, name := range slices.Sorted(maps.Keys(released)) {
		properties, exists := n[name]
		if !exists {
			missing = append(missing, name)
			continue
		}
		for _, property := range released[name] {
			if !slices.Contains(properties, property) {
				missing = append(missing, name+": "+property)
			}
		}
	}
	return missing
}

// format returns sorted lines of the form "name: property, property".
func (n Names) format() string {
	var lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(n)) {
		if len(n[name]) == 0 {
			fmt.Fprintln(&lines, name)
			continue
		}
		properties := slices.Compact(slices.Sorted(slices.Values(n[name])))
		fmt.Fprintf(&lines, "%s: %s\n", name, strings.Join(properties, ", "))
	}
	return lines.String()
}

// parseNames is the inverse of Names.format.
func parseNames(content string) Names {
	names := Names{}
	for line := range strings.Lines(content) {
		name, properties, hasProperties := strings.Cut(strings.TrimSpace(line), ": ")
		names.Add(name)
		if hasProperties {
			names.Add(name, strings.Split(properties, ", ")...)
		}
	}
	return names
}
