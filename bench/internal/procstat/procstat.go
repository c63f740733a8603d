// Package procstat reads the resource usage of other processes, for benchmarks.
package procstat

import "time"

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
		one, err := usageOf(pid)
		if err != nil {
			return u, err
		}
		u = Usage{u.CPU + one.CPU, u.Written + one.Written, u.Resident + one.Resident, u.Own + one.Own}
	}
	return u, nil
}
