package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/prometheus/procfs"

	"github.com/cpnode/cpnode/bench/internal/page"
)

const (
	// maxStealPercent is the share of the CPU time that a hypervisor may give to other machines during a step.
	maxStealPercent = 5
	maxAttempts     = 3
)

var errDisturbed = errors.New("the hypervisor keeps taking CPU time from this machine, so try again later")

// undisturbed returns a step that is repeated while the hypervisor takes too much CPU time. The figures themselves never decide
// whether an attempt counts, because that would select flattering results.
func (s step) undisturbed(readCPU func() (procfs.CPUStat, error)) step {
	return step{s.name, func(ctx context.Context) ([]page.Cell, error) {
		for range maxAttempts {
			before, err := readCPU()
			if err != nil {
				return nil, err
			}
			cells, failed := s.measure(ctx)
			after, err := readCPU()
			if err != nil || ctx.Err() != nil {
				return nil, errors.Join(failed, err, ctx.Err())
			}
			stealPercent := 100 * (after.Steal - before.Steal) / (totalSeconds(after) - totalSeconds(before))
			fmt.Fprintf(os.Stderr, "   steal time: %.1f %%\n", stealPercent)
			if stealPercent <= maxStealPercent {
				return cells, failed
			}
		}
		return nil, fmt.Errorf("%s: %w", s.name, errDisturbed)
	}}
}

func readMachineCPU() (procfs.CPUStat, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return procfs.CPUStat{}, err
	}
	stat, err := proc.Stat()
	return stat.CPUTotal, err
}

func totalSeconds(cpu procfs.CPUStat) float64 {
	return cpu.User + cpu.Nice + cpu.System + cpu.Idle + cpu.Iowait + cpu.IRQ + cpu.SoftIRQ + cpu.Steal
}
