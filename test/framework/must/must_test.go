package must

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFirstFailureEndsTheScenario(t *testing.T) {
	err := Try(func() {
		Hold(Get(1, nil) == 1, "the result is lost")
		In("step 2", func() { Hold(false, "%w", io.EOF) })
		t.Error("the scenario goes on")
	})
	require.EqualError(t, err, "step 2: EOF")
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, Try(func() { Do(nil) }))
}

func TestErrorOfTheCleanupIsKept(t *testing.T) {
	scenario := func() (err error) {
		defer Catch(&err)
		defer func() { err = errors.New("not closed") }()
		Get(0, io.EOF)
		return nil
	}
	require.EqualError(t, scenario(), "EOF\nnot closed")
}

func TestBugStillPanics(t *testing.T) {
	require.PanicsWithValue(t, io.EOF, func() { Try(func() { panic(io.EOF) }) })
}

func TestOnlyRetryGoesOnAfterAFailure(t *testing.T) {
	tries := 0
	third := func() { tries++; Hold(tries == 3, "try %d", tries) }
	require.EqualError(t, Try(func() { Await(t.Context(), "it", func() bool { third(); return true }) }), "try 1")
	require.NoError(t, Try(func() { Retry(t.Context(), "it", third) }))
	ended, end := context.WithCancel(t.Context())
	end()
	require.ErrorContains(t, Try(func() { Retry(ended, "it", third) }), "context canceled\ntry ")
}
