package localcluster

import "syscall"

// DiesWithUs puts a child in its own process group, so that Ctrl-C does not reach it, and kills it when this
// process exits.
func DiesWithUs() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
