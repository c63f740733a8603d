package auditlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	// maxFileBytes and maxRotatedFiles keep the log from filling the disk if no external tool rotates the log.
	maxFileBytes    = 128 << 20
	maxRotatedFiles = 7
	// rotatedSuffix is the time layout that is appended to the name of a rotated file. Such names sort by age.
	rotatedSuffix = ".20060102T150405.000Z"
)

// file appends to the file at path. The path is reopened for each write, so another program may rename, truncate or delete the file at any
// time, and several processes may share the file.
type file struct {
	path     string
	maxBytes int64
}

// CheckPath returns an error if path is not a valid destination for the log, and creates nothing.
func CheckPath(path string) error {
	if path == "" || path == Stdout {
		return nil
	}
	if path == "-" || strings.EqualFold(path, Stdout) || strings.EqualFold(path, "stderr") {
		return fmt.Errorf("%s would be the name of a file: for standard output, write %s", path, Stdout)
	}
	info, err := os.Stat(path)
	switch {
	case strings.HasSuffix(path, "/") || (err == nil && !info.Mode().IsRegular()):
		return fmt.Errorf("%s is not a regular file: specify a file, such as /var/log/cpnode/audit.log, or %s", path, Stdout)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// Write appends lines, and then rotates the file if the file is full. Rotating afterwards ensures that no line is split between two files.
func (f *file) Write(lines []byte) (int, error) {
	out, err := f.open()
	if err != nil {
		return 0, err
	}
	n, err := out.Write(lines)
	if err != nil {
		n -= removeTornLine(out, lines[:n])
	}
	info, statErr := out.Stat()
	err = errors.Join(err, statErr, out.Close())
	if err == nil && info.Size() >= f.maxBytes {
		err = f.rotate()
	}
	return n, err
}

// removeTornLine truncates a partial line that a failed write has left, for example on a full disk, because the line would break JSON
// readers. The result is the number of bytes removed, which is 0 if another process has appended in the meantime.
func removeTornLine(out *os.File, written []byte) int {
	torn := len(written) - (bytes.LastIndexByte(written, '\n') + 1)
	end, seekErr := out.Seek(0, io.SeekCurrent)
	info, statErr := out.Stat()
	if torn == 0 || seekErr != nil || statErr != nil || info.Size() != end || out.Truncate(end-int64(torn)) != nil {
		return 0
	}
	return torn
}

// endsInsideLine reports whether the file ends with a partial line, as can happen after a crash. Log.Start then writes a newline first, so
// that the first new event is not appended to the partial line.
func (f *file) endsInsideLine() bool {
	in, err := os.Open(f.path)
	if err != nil {
		return false
	}
	defer func() { _ = in.Close() }()
	last := make([]byte, 1)
	if _, err := in.Seek(-1, io.SeekEnd); err != nil {
		return false
	}
	_, err = in.Read(last)
	return err == nil && last[0] != '\n'
}

// open opens the file for appending, and creates the file and the directory if necessary.
func (f *file) open() (*os.File, error) {
	const flags = os.O_WRONLY | os.O_APPEND | os.O_CREATE | syscall.O_NONBLOCK // a named pipe without a reader would block
	out, err := os.OpenFile(f.path, flags, 0o640)
	if !errors.Is(err, fs.ErrNotExist) {
		return out, err
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o750); err != nil {
		return nil, err
	}
	return os.OpenFile(f.path, flags, 0o640)
}

// rotate renames the file, and deletes the oldest rotated files beyond maxRotatedFiles. Files of other programs are never touched.
func (f *file) rotate() error {
	path, err := filepath.EvalSymlinks(f.path) // a symlink may point to a larger disk, and must be preserved
	if err != nil {
		return err
	}
	if err := os.Rename(path, path+time.Now().UTC().Format(rotatedSuffix)); err != nil {
		return err
	}
	dir, name := filepath.Split(path)
	entries, err := os.ReadDir(filepath.Clean(dir))
	var rotated []string
	for _, entry := range entries {
		suffix, isOurs := strings.CutPrefix(entry.Name(), name)
		if _, malformed := time.Parse(rotatedSuffix, suffix); isOurs && malformed == nil {
			rotated = append(rotated, filepath.Join(dir, entry.Name()))
		}
	}
	for _, old := range rotated[:max(len(rotated)-maxRotatedFiles, 0)] {
		err = errors.Join(err, os.Remove(old))
	}
	return err
}
