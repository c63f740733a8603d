package localcluster

import "syscall"

// DiesWithUs makes a process a group of its own, so that Ctrl-C does not reach it,
// that dies with this process.
func DiesWithUs() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
