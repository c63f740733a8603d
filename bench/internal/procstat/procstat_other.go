//go:build !darwin

package procstat

import (
	"errors"
	"time"

	"github.com/prometheus/procfs"
)

func usageOf(pid int) (Usage, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return Usage{}, err
	}
	stat, statErr := p.Stat()
	io, ioErr := p.IO()
	status, statusErr := p.NewStatus()
	return Usage{
		CPU: time.Duration(stat.CPUTime() * float64(time.Second)), Written: int64(io.WriteBytes),
		Resident: int64(status.VmRSS), Own: int64(status.RssAnon),
	}, errors.Join(statErr, ioErr, statusErr)
}
