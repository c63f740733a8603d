package procstat

import (
	"fmt"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The arguments with which libproc's proc_pid_rusage calls proc_info. The library itself would need cgo.
const (
	procInfoCallPIDRusage = 9
	rusageInfoV2          = 2
)

// rusageInfo is struct rusage_info_v2 of <sys/resource.h>.
type rusageInfo struct {
	_                      [16]byte
	userTicks, systemTicks uint64
	_                      [4]uint64
	resident, footprint    uint64
	_                      [9]uint64
	diskBytesWritten       uint64
}

func usageOf(pid int) (Usage, error) {
	ticksPerSecond, err := unix.SysctlUint64("hw.tbfrequency")
	if err != nil {
		return Usage{}, fmt.Errorf("sysctl hw.tbfrequency: %w", err)
	}
	var r rusageInfo
	_, _, errno := syscall.Syscall6(syscall.SYS_PROC_INFO, procInfoCallPIDRusage, uintptr(pid), rusageInfoV2, 0,
		uintptr(unsafe.Pointer(&r)), 0)
	if errno != 0 {
		return Usage{}, fmt.Errorf("usage of process %d: %w", pid, errno)
	}
	seconds := float64(r.userTicks+r.systemTicks) / float64(ticksPerSecond)
	return Usage{
		CPU: time.Duration(seconds * float64(time.Second)), Written: int64(r.diskBytesWritten),
		Resident: int64(r.resident), Own: int64(r.footprint),
	}, nil
}
