package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Each package is told of as it ends, with what its failed tests said and no more, and
// who is waited for when nothing ends.
func TestReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events, write := io.Pipe()
		var out strings.Builder
		go func() {
			defer write.Close()
			for _, line := range []string{
				`{"Action":"start","Package":"m/slow"}`,
				`{"Action":"run","Package":"m/slow","Test":"TestWait"}`,
				`{"Action":"start","Package":"m/none"}`,
				`{"Action":"skip","Package":"m/none"}`,
				`{"Action":"run","Package":"m/quick","Test":"TestGood"}`,
				`{"Action":"output","Package":"m/quick","Test":"TestGood","Output":"a word of the good\n"}`,
				`{"Action":"pass","Package":"m/quick","Test":"TestGood"}`,
				`{"Action":"run","Package":"m/quick","Test":"TestBad"}`,
				`{"Action":"output","Package":"m/quick","Test":"TestBad","Output":"a word of the bad\n"}`,
				`{"Action":"fail","Package":"m/quick","Test":"TestBad"}`,
				`{"Action":"fail","Package":"m/quick","Elapsed":1.5}`,
				`{"Action":"build-output","ImportPath":"m/broken","Output":"no such thing\n"}`,
				"",
				`{"Action":"pass","Package":"m/slow","Elapsed":20}`,
			} {
				if line == "" {
					time.Sleep(20 * time.Second)
					continue
				}
				fmt.Fprintln(write, line)
			}
		}()
		newReport(&out).follow(events, 15*time.Second)
		require.Equal(t, `a word of the bad
FAIL   1.5s  m/quick: TestBad
no such thing
   15s: waits for slow TestWait
ok    20.0s  m/slow (no test ran)
`, out.String())
	})
}

// enterModule changes to a new module with one file of tests.
func enterModule(t *testing.T, tests string) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module m\ngo 1.26\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "m_test.go"), []byte(tests), 0o600))
	t.Chdir(dir)
}

// What go test fails with, the command fails with.
func TestFailuresAreNotSwallowed(t *testing.T) {
	enterModule(t, "package m\nimport \"testing\"\nfunc TestBad(t *testing.T) { t.Fatal(t.TempDir()) }\nfunc TestGood(*testing.T) {}\n")
	var exit *exec.ExitError
	require.True(t, errors.As(run(t.Context(), []string{"."}, io.Discard), &exit))
	require.NoError(t, run(t.Context(), []string{"-run", "Good", "."}, io.Discard))
	require.Error(t, run(t.Context(), []string{"-run", ".", "."}, io.Discard))
}

func TestATimeoutShowsItsReasonAndTheTestThatHangs(t *testing.T) {
	enterModule(t, `package m
		import ("testing"; "time")
		func hang() { time.Sleep(time.Hour) }
		func TestHangs(t *testing.T) { for range 100 { go time.Sleep(time.Hour) }; t.Run("late", func(*testing.T) { hang() }) }`)
	var out strings.Builder
	require.Error(t, run(t.Context(), []string{"-timeout=1s", "."}, &out))
	require.Contains(t, out.String(), "panic: test timed out")
	require.Contains(t, out.String(), "m.hang(")
}

func TestTemporaryFilesLieInTheRunsDirectory(t *testing.T) {
	t.Setenv("GOTMPDIR", "")
	enterModule(t, `package m
			import ("strings"; "os"; "testing")
			func TestDir(t *testing.T) { if dir := t.TempDir(); !strings.HasPrefix(dir, os.TempDir()) { t.Fatal(dir) } }`)
	require.NoError(t, run(t.Context(), []string{"."}, t.Output()))
}

// A test that fails once is named at the end, and fails the run in CI.
func TestATestThatPassesOnlyOnTheRerun(t *testing.T) {
	for ci, want := range map[string]error{"": nil, "true": errIntermittent} {
		enterModule(t, `package m
				import ("os"; "testing")
				func TestGood(*testing.T) {}
				func TestFailsOnce(t *testing.T) { if os.Mkdir("failed", 0o700) == nil { t.Fail() } }`)
		t.Setenv("CI", ci)
		var out strings.Builder
		require.Equal(t, want, run(t.Context(), []string{"."}, &out))
		require.True(t, strings.HasSuffix(out.String(), "\nINTERMITTENT m: TestFailsOnce\n"), out.String())

		require.NoError(t, os.Remove("failed"))
		require.Error(t, run(t.Context(), []string{"-count=2", "."}, io.Discard), "there is no rerun")
	}
}

// The packages that are named are there, and come before all others.
func TestLongestPackagesComeFirst(t *testing.T) {
	t.Chdir("../../..")
	require.Equal(t, []string{"./ops"}, longestFirst([]string{"./ops"}))
	require.Equal(t, []string{"-run", ".", "./store", "./store/..."}, longestFirst([]string{"-run", ".", "./store/..."}))
	args := longestFirst([]string{"./..."})
	out, err := exec.Command("go", append([]string{"list"}, args...)...).CombinedOutput()
	require.NoError(t, err, string(out))
	packages := strings.Fields(string(out))
	for i, name := range longest {
		require.True(t, strings.HasSuffix(packages[i], name[1:]), "%s is package %d", packages[i], i)
	}
	require.Equal(t, len(packages), len(slices.Compact(slices.Sorted(slices.Values(packages)))), "none is tested twice")
}
