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

// List is one kind of name that programs rely on, with a line for each name.
type List struct {
	// File is the list's name in the folder of a release. It has the lines that no other release has.
	File string
	// Lines are those of the checkout, in any order.
	Lines []string
	// Cure tells the developer what to do about a released line that the checkout lacks.
	Cure string
	// Respell, if set, rewrites a released line as the checkout spells it.
	Respell func(line string) string
}

// Check fails the test if the checkout lacks a line of any release. Otherwise, with -add-release, it adds the new lines
// to that release.
func (l List) Check(t *testing.T) {
	t.Helper()
	released := l.released(t, Dir(t))
	if gone := l.gone(released); len(gone) > 0 {
		t.Fatalf("programs that were written for a release would break, because these lines are gone:\n%s\n%s",
			strings.Join(gone, "\n"), l.Cure)
	}
	if dir := Adding(t); dir != "" {
		l.add(t, dir, released)
		return
	}
	require.NotEmpty(t, released, "no release in %s has a %s", Dir(t), l.File)
}

// released maps each line of the releases in dir to its release.
func (l List) released(t *testing.T, dir string) map[string]string {
	folders, err := os.ReadDir(dir)
	require.NoError(t, err)
	released := map[string]string{}
	for _, folder := range folders {
		if !folder.IsDir() {
			continue
		}
		for _, line := range readLines(t, filepath.Join(dir, folder.Name(), l.File)) {
			if l.Respell != nil {
				line = l.Respell(line)
			}
			released[line] = folder.Name()
		}
	}
	return released
}

// gone returns the released lines that the checkout lacks, each after the name of its file.
func (l List) gone(released map[string]string) (gone []string) {
	left := maps.Clone(released)
	for _, line := range l.Lines {
		delete(left, line)
	}
	for _, line := range slices.Sorted(maps.Keys(left)) {
		gone = append(gone, fmt.Sprintf("%s/%s: %s", left[line], l.File, line))
	}
	return gone
}

// add writes the lines that are not released yet to the list in dir, and keeps those that it has.
func (l List) add(t *testing.T, dir string, released map[string]string) {
	path := filepath.Join(dir, l.File)
	lines := readLines(t, path)
	for _, line := range l.Lines {
		if released[line] == "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return
	}
	slices.Sort(lines)
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(slices.Compact(lines), "\n")+"\n"), 0o644))
}

// readLines takes a missing file for an empty one, because a release need not add to every list.
func readLines(t *testing.T, path string) (lines []string) {
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	}
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}
	return lines
}
