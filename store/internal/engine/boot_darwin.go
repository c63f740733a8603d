package engine

import "golang.org/x/sys/unix"

// readBootID does not use kern.boottime, which moves whenever the clock is set.
func readBootID() (string, error) { return unix.Sysctl("kern.bootsessionuuid") }
