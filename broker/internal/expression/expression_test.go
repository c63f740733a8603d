package expression

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWholeNamesMatch(t *testing.T) {
	e, err := Compile(t.Context(), `a|a-.*?|(?m)c$|\Qb)`)
	require.NoError(t, err)
	for name, want := range map[string]bool{"a": true, "a-long": true, "b)": true, "c": true, "ab": false, "xa": false, "c\nd": false} {
		matches, err := e.Matches(t.Context(), name)
		require.NoError(t, err)
		require.Equal(t, want, matches, name)
	}
}

func TestBounds(t *testing.T) {
	for problem, text := range map[string]string{
		"beyond ASCII":  strings.Repeat(`(?i:[B-\x{1E942}])`, maxWideRanges+1),
		"instructions":  "(?:" + strings.Repeat("ab", 1500) + "){1000}",
		"longer than":   strings.Repeat("a", maxBytes+1),
		"unexpected ):": "a)|(b",
	} {
		_, err := Compile(t.Context(), text)
		require.ErrorContains(t, err, problem)
	}
}

func TestOnlyExpensiveExpressionsWaitForTheirTurn(t *testing.T) {
	const expensive = "(?:.?){1000}"
	slow, err := Compile(t.Context(), expensive)
	require.NoError(t, err)
	for _, taken := range []semaphore{compiling, matching} {
		require.NoError(t, taken.acquire(t.Context()))
		defer taken.release()
	}
	small, err := Compile(t.Context(), "orders-.*")
	require.NoError(t, err)
	matches, err := small.Matches(t.Context(), "orders-1")
	require.NoError(t, err)
	require.True(t, matches)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = slow.Matches(ctx, "orders-1")
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = Compile(ctx, expensive)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = small.Matches(ctx, "orders-1")
	require.ErrorIs(t, err, context.DeadlineExceeded, "a scan of many names ends with its context")
}
