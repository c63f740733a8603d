package console

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSearchFindsWhatWasTyped(t *testing.T) {
	names := []string{"Orders", "orders-eu", "old-orders", "my-orders*", "a.b", "aba"}
	for text, want := range map[string][]string{
		"":         names,
		"*":        names,
		" ORDERS ": {"Orders", "orders-eu", "old-orders", "my-orders*"},
		"orders*":  {"Orders", "orders-eu", "my-orders*"},
		"*orders":  {"Orders", "old-orders"},
		"o*-*u":    {"orders-eu"},
		"a.":       {"a.b"},
		"ab*ba":    {},
	} {
		matches := Matcher(text)
		found := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !matches(name) })
		require.Equal(t, want, found, "%q", text)
	}
}
