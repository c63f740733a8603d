package releases

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNames(t *testing.T) {
	const content = "a\nb: x, y\nc: x\n"
	require.Equal(t, content, Names{"c": {"x"}, "b": {"y", "x", "y"}, "a": nil}.format())
	released := parseNames(content)
	require.Empty(t, Names{"a": {"new"}, "b": {"y", "x"}, "c": {"x"}, "new": nil}.missing(released))
	require.Equal(t, []string{"a", "b: y"}, Names{"b": {"x"}, "c": {"x"}}.missing(released))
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
