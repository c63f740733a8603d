package plane

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Machine describes the host of a run. Undetectable values are "unknown".
type Machine struct {
	CPU        string `json:"cpu"`
	Cores      int    `json:"cores"`
	Memory     string `json:"memory"`
	Kernel     string `json:"kernel"`
	FileSystem string `json:"file_system"` // of the directory that was measured in
	Go         string `json:"go"`
	Commit     string `json:"commit"`
	Settings   string `json:"settings"`
}

const unknown = "unknown"

func thisMachine(dir, settings string) Machine {
	return Machine{
		CPU: processor(), Cores: runtime.NumCPU(), Memory: memory(),
		Kernel: kernel(), FileSystem: fileSystem(dir), Go: runtime.Version(), Commit: commit(), Settings: settings,
	}
}

// fieldOf is the value of the first "name: value" line of a file.
func fieldOf(path, name string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return unknown
	}
	for line := range strings.Lines(string(text)) {
		key, value, ok := strings.Cut(line, ":")
		if ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return unknown
}

func memory() string {
	bytes, ok := memoryBytes()
	if !ok {
		return unknown
	}
	return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
}

// bytesOf is the value of the first "name: n kB" line of a file, in bytes.
func bytesOf(path, name string) (bytes int64, ok bool) {
	kb, _, _ := strings.Cut(fieldOf(path, name), " ")
	n, err := strconv.ParseInt(kb, 10, 64)
	return n << 10, err == nil
}

func kernel() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return runtime.GOOS
	}
	return unix.ByteSliceToString(u.Sysname[:]) + " " + unix.ByteSliceToString(u.Release[:])
}

func commit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return unknown
	}
	revision, dirty := unknown, ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = " with changes"
		}
	}
	return revision + dirty
}
