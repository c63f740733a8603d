// Package procstat reads the resource usage of other processes, for benchmarks.
package procstat

import (
	"errors"
	"time"

	"github.com/prometheus/procfs"
)

// Usage is the total usage of some processes.
type Usage struct {
	CPU      time.Duration
	Written  int64 // bytes, to disks
	Resident int64 // bytes of memory
	Own      int64 // resident bytes without mapped files
}

// Of sums the usage of running processes.
func Of(pids ...int) (u Usage, _ error) {
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return u, err
		}
		stat, statErr := p.Stat()
		io, ioErr := p.IO()
		status, statusErr := p.NewStatus()
		if err := errors.Join(statErr, ioErr, statusErr); err != nil {
			return u, err
		}
		u.CPU += time.Duration(stat.CPUTime() * float64(time.Second))
		u.Written += int64(io.WriteBytes)
		u.Resident += int64(status.VmRSS)
		u.Own += int64(status.RssAnon)
	}
	return u, nil
}
