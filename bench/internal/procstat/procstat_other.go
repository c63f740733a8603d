//go:build !darwin

package procstat

import (
	"errors"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

func usageOf(pid int) (Usage, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return Usage{}, err
	}
	cpu, cpuErr := cpuTime(pid)
	io, ioErr := p.IO()
	status, statusErr := p.NewStatus()
	return Usage{
		CPU: cpu, Written: int64(io.WriteBytes),
		Resident: int64(status.VmRSS), Own: int64(status.RssAnon),
	}, errors.Join(cpuErr, ioErr, statusErr)
}

// cpuTime reads the CPU clock of a process. /proc has the same time, but only in steps of 10 ms.
func cpuTime(pid int) (time.Duration, error) {
	const scheduledTime = 2                 // CPUCLOCK_SCHED
	clock := int32(^pid<<3 | scheduledTime) // as clock_getcpuclockid computes it
	var used unix.Timespec
	err := unix.ClockGettime(clock, &used)
	return time.Duration(used.Nano()), err
}
