package main

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/bench/largecluster"
)

func TestPublishedWorkloadsAndProbesExist(t *testing.T) {
	for _, options := range workloads() {
		require.NoError(t, setup{}.complete(options).Validate())
	}
	var probes []string
	for _, probe := range largecluster.Probes() {
		probes = append(probes, probe.Name)
	}
	require.Subset(t, probes, publishedProbes)
}

func TestASecondRunRepeatsOnlyTheFailedSteps(t *testing.T) {
	var ran []string
	failure := errors.New("the peer has not started")
	stepOf := func(name string, err error) step {
		return step{name, func(context.Context) ([]page.Cell, error) {
			ran = append(ran, name)
			return []page.Cell{describeRun(name, "measured")}, err
		}}
	}
	saved := checkpoint(filepath.Join(t.TempDir(), "bin", "results.json"))

	_, err := saved.runSteps(t.Context(), []step{stepOf("a", nil), stepOf("b", failure), stepOf("c", nil)})
	require.ErrorIs(t, err, failure)
	all, err := saved.runSteps(t.Context(), []step{stepOf("a", nil), stepOf("b", nil), stepOf("c", nil)})
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b", "c", "b"}, ran)
	require.Equal(t, []page.Cell{describeRun("a", "measured"), describeRun("b", "measured"), describeRun("c", "measured")}, all.Cells)
}

func TestAnInterruptedStepIsNotSaved(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	saved := checkpoint(filepath.Join(t.TempDir(), "results.json"))
	_, err := saved.runSteps(ctx, []step{{"a", func(context.Context) ([]page.Cell, error) {
		interrupt()
		return []page.Cell{describeRun("a", "incomplete")}, nil
	}}})
	require.ErrorIs(t, err, context.Canceled)
	require.NoFileExists(t, string(saved))
}

func TestAStepOnAChangedSourceIsNotSavedAndEndsTheRun(t *testing.T) {
	commit, started := "first", 0
	changing := step{"a", func(context.Context) ([]page.Cell, error) {
		commit = "second"
		started++
		return []page.Cell{describeRun("a", "mixed")}, nil
	}}.onCommit(commit, func(context.Context) (string, error) { return commit, nil })
	saved := checkpoint(filepath.Join(t.TempDir(), "results.json"))

	_, err := saved.runSteps(t.Context(), []step{changing, changing})
	require.ErrorIs(t, err, errSourceChanged)
	require.Equal(t, 1, started)
	require.NoFileExists(t, string(saved))
}

func TestUnmeasuredFiguresFailTheirStep(t *testing.T) {
	require.NoError(t, checkMeasured([]page.Cell{describeRun("p99", "17 ms")}))
	for _, text := range []string{"n/a ms", "NaN %"} {
		require.ErrorContains(t, checkMeasured([]page.Cell{describeRun("p99", text)}), `the row "p99"`)
	}
}

func TestAStepIsRepeatedWhileTheHypervisorTakesCPUTime(t *testing.T) {
	// Each attempt takes 100 s of CPU time, of which the given seconds are stolen.
	measureWith := func(stolen ...float64) ([]page.Cell, error) {
		var cpu procfs.CPUStat
		attempts := 0
		s := step{"a", func(context.Context) ([]page.Cell, error) {
			cpu.Steal += stolen[attempts]
			cpu.User += 100 - stolen[attempts]
			attempts++
			return []page.Cell{describeRun("attempt", strconv.Itoa(attempts))}, nil
		}}
		return s.undisturbed(func() (procfs.CPUStat, error) { return cpu, nil }).measure(t.Context())
	}

	cells, err := measureWith(40, 5)
	require.NoError(t, err)
	require.Equal(t, []page.Cell{describeRun("attempt", "2")}, cells)
	_, err = measureWith(40, 6, 30)
	require.ErrorIs(t, err, errDisturbed)
}
