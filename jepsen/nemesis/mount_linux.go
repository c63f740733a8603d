package nemesis

import (
	"fmt"
	"syscall"
)

func mountSmall(dir string, bytes int64) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", bytes))
}

func resize(dir string, bytes int64) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprintf("size=%d", bytes))
}

func leaveFree(dir string, bytes int64) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return err
	}
	return resize(dir, int64((fs.Blocks-fs.Bfree)*uint64(fs.Bsize))+bytes)
}

func unmount(dir string) error { return syscall.Unmount(dir, syscall.MNT_DETACH) }
