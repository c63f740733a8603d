package main

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/bench/plane"
)

func TestBenchWritesItsReport(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs a benchmark")
	}
	t.Parallel()
	page, profile := filepath.Join(t.TempDir(), "page.md"), filepath.Join(t.TempDir(), "cpu")
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), []string{"bench", "--quick", "--work", "disk,restart", "--nodes", "1", "--duration", "50ms",
		"--dir", t.TempDir(), "-o", "json", "--markdown", page, "--cpuprofile", profile}, nil, &stdout, &stderr)
	require.Equal(t, exitOK, code, stderr.String())
	require.Empty(t, stderr.String(), "progress is for terminals")
	var report plane.Report
	require.NoError(t, json.Unmarshal(stdout.Bytes(), &report))
	require.Equal(t, "quick", report.Scale.Name)
	require.Equal(t, "disk", report.Lines[0].Work)
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(text), "## restart")
	info, err := os.Stat(profile)
	require.NoError(t, err)
	require.Positive(t, info.Size())
}

func TestBenchNamesWhatItDoesNotMeasure(t *testing.T) {
	t.Parallel()
	var stdout, stderr bytes.Buffer
	require.Equal(t, exitUsage, run(t.Context(), []string{"bench", "--work", "comit"}, nil, &stdout, &stderr))
	require.Contains(t, stderr.String(), `--work: "comit" is not known; allowed are disk, commit`)
}

// needsCheckout matches source code that starts Go, Java or Python, embeds their sources, or has the path of a script of the repository.
var needsCheckout = regexp.MustCompile(`exec\.\w+\(([\w.]*ctx, )?"(go|java|python3)"|(?m:^//go:embed)|"(test|tools)/`)

// The linker drops the workloads that only `go run ./bench` refers to. This test binary links all that cpnode links.
func TestBenchLinksNoWorkloadThatNeedsACheckout(t *testing.T) {
	t.Parallel()
	linked := linkedSourceFiles(t)
	isLinked := func(path string) bool {
		return slices.ContainsFunc(linked, func(file string) bool { return strings.HasSuffix(file, "/"+path) })
	}
	require.True(t, isLinked("bench/kafka/tail.go"))
	require.False(t, isLinked("bench/kafka/company.go"), "cpnode must not refer to kafka.CheckoutWorks")

	root, matches := os.DirFS("../.."), 0
	paths, err := fs.Glob(root, "bench/*/*.go")
	require.NoError(t, err)
	for _, path := range paths {
		source, err := fs.ReadFile(root, path)
		require.NoError(t, err)
		if need := needsCheckout.Find(source); need != nil {
			matches++
			assert.False(t, isLinked(path), "cpnode links %s, which has %s: move the workload to kafka.CheckoutWorks", path, need)
		}
	}
	require.Positive(t, matches)
}

// linkedSourceFiles returns the files that define the benchmark's functions in this binary, except for initializers.
func linkedSourceFiles(t *testing.T) (files []string) {
	self, err := os.Executable()
	require.NoError(t, err)
	binary, err := elf.Open(self)
	require.NoError(t, err)
	defer binary.Close()
	lines, err := binary.Section(".gopclntab").Data()
	require.NoError(t, err)
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, binary.Section(".text").Addr))
	require.NoError(t, err)
	for _, f := range table.Funcs {
		if strings.Contains(f.Name, "/bench/") && !strings.Contains(f.Name, ".init") {
			file, _, _ := table.PCToLine(f.Entry)
			files = append(files, file)
		}
	}
	return files
}
