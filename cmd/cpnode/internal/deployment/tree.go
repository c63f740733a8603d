package deployment

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/durable"
)

// tree is the contents of files, by their relative paths. All of it is made before the first file is written.
type tree map[string][]byte

func (t tree) include(dir string, other tree) {
	for name, content := range other {
		t[filepath.Join(dir, name)] = content
	}
}

// read adds the file of that name in dir, or all files below it.
func (t tree) read(dir, name string) error {
	return filepath.WalkDir(filepath.Join(dir, name), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		relative, err := filepath.Rel(dir, path)
		if err == nil {
			t[relative], err = os.ReadFile(path)
		}
		return err
	})
}

// modes lets the group read a host's folder, because the service reads it as the group cpnode. On the administrator's
// machine the directories above keep it private.
func modes(name string) (file, dir fs.FileMode) {
	if strings.HasPrefix(name, hostsDir+string(filepath.Separator)) {
		return 0o640, 0o750
	}
	return 0o600, 0o700
}

// createIn is create for a directory that does not exist yet.
func (t tree) createIn(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := t.create(dir); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	return nil
}

// create writes all files, or none. It replaces none.
func (t tree) create(dir string) error {
	c := &creation{root: dir}
	for _, name := range slices.Sorted(maps.Keys(t)) {
		err := c.file(name, t[name])
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%s exists, and init overwrites nothing", filepath.Join(dir, name))
		}
		if err != nil {
			return errors.Join(err, c.undo())
		}
	}
	return nil
}

// creation remembers the files and directories that it has made.
type creation struct {
	root string
	made []string
}

func (c *creation) file(name string, content []byte) error {
	if err := c.directory(filepath.Dir(name)); err != nil {
		return err
	}
	path := filepath.Join(c.root, name)
	mode, _ := modes(name)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	c.made = append(c.made, path)
	_, err = f.Write(content)
	return errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()) // the umask must not take the group's permission
}

func (c *creation) directory(name string) error {
	if name == "." {
		return nil
	}
	if err := c.directory(filepath.Dir(name)); err != nil {
		return err
	}
	path := filepath.Join(c.root, name)
	_, mode := modes(name)
	switch err := os.Mkdir(path, mode); {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	c.made = append(c.made, path)
	return os.Chmod(path, mode)
}

func (c *creation) undo() (err error) {
	for _, path := range slices.Backward(c.made) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// replace writes the files one at a time, each at once, so that a node that reads one never finds a part of it.
func (t tree) replace(dir string) error {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		if err := replaceFile(dir, name, t[name]); err != nil {
			return err
		}
	}
	return nil
}

func replaceFile(dir, name string, content []byte) error {
	path := filepath.Join(dir, name)
	f, err := durable.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil {
		err = f.Keep()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	mode, _ := modes(name)
	return os.Chmod(path, mode)
}
