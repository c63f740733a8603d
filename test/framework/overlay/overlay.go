// Package overlay builds with some lines changed, without changing the source tree, through go build -overlay.
package overlay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Change replaces Old, which must occur once in File, by New. File is absolute or relative to the module root.
type Change struct{ File, Old, New string }

// replacement is what go build -overlay reads.
type replacement struct {
	Replace map[string]string // replacement files by original, all absolute
}

// Write creates the changed files and the overlay file in dir, and returns the path for -overlay. It must run in the
// module root. below, if not empty, is another overlay file whose replacements are kept, and are the base of the
// changes. A file may have several changes.
func Write(dir, below string, changes ...Change) (string, error) {
	all := replacement{Replace: map[string]string{}}
	if below != "" {
		kept, err := Read(below)
		if err != nil {
			return "", err
		}
		all.Replace = kept
	}
	for i, c := range changes {
		right, err := filepath.Abs(c.File)
		if err != nil {
			return "", err
		}
		code, err := c.in(cmp.Or(all.Replace[right], right))
		to := filepath.Join(dir, fmt.Sprintf("changed%d.go", i))
		if err := errors.Join(err, os.WriteFile(to, code, 0o600)); err != nil {
			return "", err
		}
		all.Replace[right] = to
	}
	return Replace(dir, all.Replace)
}

// Replace creates an overlay file in dir that replaces or adds whole files, and returns its path. files has the
// replacements by original, all absolute.
func Replace(dir string, files map[string]string) (string, error) {
	data, err := json.Marshal(replacement{Replace: files})
	path := filepath.Join(dir, "overlay.json")
	return path, errors.Join(err, os.WriteFile(path, data, 0o600))
}

// Read returns the replacement files of an overlay file, by original.
func Read(path string) (map[string]string, error) {
	all := replacement{Replace: map[string]string{}}
	data, err := os.ReadFile(path)
	return all.Replace, errors.Join(err, json.Unmarshal(data, &all))
}

// Apply returns the changed file. It fails unless the old text occurs exactly once.
func (c Change) Apply() ([]byte, error) { return c.in(c.File) }

// in applies the change to the file at path.
func (c Change) in(path string) ([]byte, error) {
	code, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if n := strings.Count(string(code), c.Old); n != 1 {
		return nil, fmt.Errorf("%s has %q %d times, not once", c.File, c.Old, n)
	}
	return []byte(strings.Replace(string(code), c.Old, c.New, 1)), nil
}
