//go:build !linux

package localcluster

import "syscall"

// DiesWithUs puts a child in its own process group, so that Ctrl-C does not reach it.
func DiesWithUs() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
