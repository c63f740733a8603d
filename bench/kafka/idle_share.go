package kafka

import (
	"errors"

	"github.com/prometheus/procfs"
)

// idlePercentDuring returns the share of all cores' time that was idle while do ran. A share near 0 means that the machine limited
// the rates and the latencies of that period.
func idlePercentDuring(do func() error) (float64, error) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	before, beforeErr := fs.Stat()
	err = do()
	after, afterErr := fs.Stat()
	idle := idleSeconds(after.CPUTotal) - idleSeconds(before.CPUTotal)
	busy := busySeconds(after.CPUTotal) - busySeconds(before.CPUTotal)
	return 100 * ratio(idle, idle+busy), errors.Join(err, beforeErr, afterErr)
}

func idleSeconds(cpu procfs.CPUStat) float64 { return cpu.Idle + cpu.Iowait }

func busySeconds(cpu procfs.CPUStat) float64 {
	return cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ + cpu.Steal
}
