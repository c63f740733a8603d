//go:build !darwin

package plane

import (
	"path/filepath"

	"github.com/prometheus/procfs"
)

func processor() string { return fieldOf("/proc/cpuinfo", "model name") }

func memoryBytes() (bytes int64, ok bool) { return bytesOf("/proc/meminfo", "MemTotal") }

// fileSystem is the type of the mount that holds dir: the one with the longest path.
func fileSystem(dir string) string {
	mounts, err := procfs.GetMounts()
	if err != nil {
		return unknown
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return unknown
	}
	kind, longest := unknown, -1
	for _, m := range mounts {
		if rel, err := filepath.Rel(m.MountPoint, dir); err == nil && filepath.IsLocal(rel) && len(m.MountPoint) >= longest {
			kind, longest = m.FSType, len(m.MountPoint)
		}
	}
	return kind
}
