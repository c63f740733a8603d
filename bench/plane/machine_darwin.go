package plane

import "golang.org/x/sys/unix"

func processor() string {
	name, err := unix.Sysctl("machdep.cpu.brand_string")
	if err != nil {
		return unknown
	}
	return name
}

func memoryBytes() (bytes int64, ok bool) {
	n, err := unix.SysctlUint64("hw.memsize")
	return int64(n), err == nil
}

// fileSystem is the type of the mount that holds dir.
func fileSystem(dir string) string {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return unknown
	}
	return unix.ByteSliceToString(s.Fstypename[:])
}
