package releases

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListsOnlyGrow(t *testing.T) {
	dir := t.TempDir()
	add := func(version string, lines ...string) []string {
		l := List{File: "keys.txt", Lines: lines}
		folder := filepath.Join(dir, version)
		require.NoError(t, os.MkdirAll(folder, 0o700))
		l.add(t, folder, l.released(t, dir))
		return readLines(t, filepath.Join(folder, l.File))
	}
	require.Equal(t, []string{"a", "b"}, add("1.0.0", "b", "a", "b"))
	require.Equal(t, []string{"c"}, add("1.1.0", "a", "b", "c"))
	require.Equal(t, []string{"c", "d"}, add("1.1.0", "d"))

	l := List{File: "keys.txt", Lines: []string{"b", "c", "e"}}
	require.Equal(t, []string{"1.0.0/keys.txt: a", "1.1.0/keys.txt: d"}, l.gone(l.released(t, dir)))
}

func TestDifference(t *testing.T) {
	decode := func(text string) (v any) {
		require.NoError(t, json.Unmarshal([]byte(text), &v))
		return v
	}
	for got, difference := range map[string]string{
		`{"a": [1, null], "new": 2}`: "",
		`{"b": [1, null]}`:           "x.a is gone",
		`{"a": [2, null]}`:           "x.a[0] is 2, but was 1",
		`{"a": [1, {}]}`:             "x.a[1] is map[], but was <nil>",
		`{"a": [1]}`:                 "x.a has 1 items, but had 2",
		`{"a": [1, null, 3]}`:        "x.a has 3 items, but had 2",
		`{"a": 1}`:                   "x.a is 1, but was [1 <nil>]",
	} {
		require.Equal(t, difference, Difference("x", decode(`{"a": [1, null]}`), decode(got)))
	}
}
