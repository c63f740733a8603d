package plane

import (
	"fmt"
	"runtime/metrics"
	"time"

	"golang.org/x/sys/unix"
)

// usage is the resource usage of the whole process, clients included. Unlike a rate, it hardly depends on other
// load.
type usage struct {
	cpu         time.Duration
	allocations uint64 // of memory
	written     int64  // bytes, to disks; of other processes only
}

const allocationsMetric = "/gc/heap/allocs:objects"

// used returns the usage so far; the CPU time is 0 if the system does not report it.
func used() usage {
	var r unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &r)
	allocations := []metrics.Sample{{Name: allocationsMetric}}
	metrics.Read(allocations)
	return usage{cpu: time.Duration(r.Utime.Nano() + r.Stime.Nano()), allocations: allocations[0].Value.Uint64()}
}

func (u usage) plus(v usage) usage {
	return usage{u.cpu + v.cpu, u.allocations + v.allocations, u.written + v.written}
}

func (u usage) minus(v usage) usage {
	return usage{u.cpu - v.cpu, u.allocations - v.allocations, u.written - v.written}
}

// cpuEach is the microseconds of processor time for one call, and writtenEach its bytes.
func (s sample) cpuEach() float64 {
	return microseconds(s.used.cpu) / float64(max(1, len(s.latencies)))
}

func (s sample) writtenEach() float64 {
	return float64(s.used.written) / float64(max(1, len(s.latencies)))
}

// usagePer says what one call of each used.
func usagePer(ours, floor sample) string {
	n, m := max(1, len(ours.latencies)), max(1, len(floor.latencies))
	mine, bound := ours.used.cpu/time.Duration(n), floor.used.cpu/time.Duration(m)
	return fmt.Sprintf("processor time a call %s, floor %s (%.2fx); allocations %d, floor %d", latency(microseconds(mine)), latency(microseconds(bound)),
		mine.Seconds()/max(bound.Seconds(), 1e-9), ours.used.allocations/uint64(n), floor.used.allocations/uint64(m))
}
