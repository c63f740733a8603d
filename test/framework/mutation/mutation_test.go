package mutation

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every mutation is in one share.
func TestShares(t *testing.T) {
	var table []Row
	for i := range 20 {
		table = append(table, Row{Name: fmt.Sprint("row ", i)})
	}
	for _, share := range []string{"", "1", "3/3", "-1/3"} {
		_, err := choose(table, "", share)
		require.ErrorContains(t, err, "share", share)
	}
	var all []Row
	for _, share := range []string{"0/3", "1/3", "2/3"} {
		chosen, err := choose(table, "", share)
		require.NoError(t, err)
		require.InDelta(t, len(table)/3, len(chosen), 1)
		all = append(all, chosen...)
	}
	require.ElementsMatch(t, table, all)
	one, err := choose(table, "row 17", "0/1")
	require.NoError(t, err)
	require.Len(t, one, 1)
	two, err := choose(table, "row 17|row 5", "0/1")
	require.NoError(t, err)
	require.Len(t, two, 2)
}

// A row whose code is gone, or whose name is another's, is found.
func TestCheck(t *testing.T) {
	t.Chdir("../../..")
	row := Row{Name: "a", File: "test/framework/mutation/mutation.go", Old: "package mutation", New: "package other"}
	require.NoError(t, Check([]Row{row}))
	gone := row
	gone.Old = "package " + "nowhere"
	err := Check([]Row{row, gone})
	require.ErrorContains(t, err, "a: two have this name")
	require.ErrorContains(t, err, "0 times, not once")
}

func TestWithSubtest(t *testing.T) { t.Run("two words", func(*testing.T) {}) }

func TestNamesOfTestsAreChecked(t *testing.T) {
	t.Chdir("../../..")
	check := func(run string) error {
		return Check([]Row{{File: "test/framework/mutation/mutation.go", Old: "package mutation", By: Test{"./test/framework/mutation", run}}})
	}
	require.NoError(t, check("TestShares$|TestWithSub/two_words"))
	for _, run := range []string{"TestGone", "Shares", "TestShares|TestGone", "TestWithSubtest/three"} {
		require.ErrorContains(t, check(run), "has no test", run)
	}
}

func TestRunSelectsSubtests(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	failed, _, err := Test{".", "TestWithSubtest/two_words"}.run(t.Context(), self)
	require.NoError(t, err)
	require.False(t, failed)
	_, _, err = Test{".", "TestWithSubtest/three"}.run(t.Context(), self)
	require.ErrorContains(t, err, "has no test")
}

func TestTimeoutIsNoCatch(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "hung.test")
	require.NoError(t, os.WriteFile(binary, []byte("#!/bin/sh\necho 'panic: test timed out after 2m0s'\nexit 2\n"), 0o700))
	failed, _, err := Test{".", "TestHangs"}.run(t.Context(), binary)
	require.ErrorIs(t, err, ErrTimedOut)
	require.False(t, failed)
}
