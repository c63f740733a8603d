package profile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"go.yaml.in/yaml/v3"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const maxFileBytes = 1 << 20

var validName = regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,63}$`)

// File is all profiles of a user, as they are written.
type File struct {
	// Current is the profile of commands that name none; empty for none.
	Current  string             `yaml:"current,omitempty"`
	Profiles map[string]Profile `yaml:"profiles"`

	path string
	text []byte // as it was read, for its comments
}

// Path is where the user's profiles are. XDG_CONFIG_HOME counts on macOS too.
func Path() (string, error) {
	dir, err := textfile.Getenv("XDG_CONFIG_HOME"), error(nil)
	if !filepath.IsAbs(dir) {
		dir, err = os.UserConfigDir()
	}
	if err != nil {
		return "", fmt.Errorf("no directory for profiles: %w", err)
	}
	return filepath.Join(dir, "cpnode", "profiles.yaml"), nil
}

// Read returns no profiles if the file does not exist. Its errors begin with the path. A profile is validated only by
// Get, so that a wrong one hinders no other and can be corrected.
func Read(path string) (*File, error) {
	f := &File{path: path}
	if err := f.read(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if f.Profiles == nil {
		f.Profiles = map[string]Profile{}
	}
	f.Current = textfile.Value(f.Current)
	for name, p := range f.Profiles {
		p.Trim()
		f.Profiles[name] = p
	}
	return f, nil
}

func (f *File) read() error {
	file, err := os.Open(f.path)
	if err != nil {
		return errors.Unwrap(err) // without the path
	}
	defer file.Close() //nolint:errcheck // it was only read
	if f.text, err = io.ReadAll(io.LimitReader(file, maxFileBytes+1)); err != nil {
		return err
	}
	if len(f.text) > maxFileBytes {
		return errors.New("is larger than 1 MiB")
	}
	return config.DecodeYAML(f.text, f)
}

// Names are sorted.
func (f *File) Names() []string { return slices.Sorted(maps.Keys(f.Profiles)) }

// Check fails unless the file has a profile of this name.
func (f *File) Check(name string) error {
	if _, exists := f.Profiles[name]; !exists {
		return fmt.Errorf("%s has no profile %q%s", f.path, name, spelling.Suggest(name, f.Names()))
	}
	return nil
}

// Get returns a valid profile with absolute paths.
func (f *File) Get(name string) (Profile, error) {
	p := f.Profiles[name]
	if err := f.Check(name); err != nil {
		return p, err
	}
	if err := cmp.Or(p.Validate(), p.ResolvePaths(filepath.Dir(f.path))); err != nil {
		return p, fmt.Errorf("%s: profile %s: %w", f.path, name, err)
	}
	return p, nil
}

// Put adds or replaces a profile, if it is valid.
func (f *File) Put(name string, p Profile) error {
	if _, exists := f.Profiles[name]; !exists && !validName.MatchString(name) {
		return fmt.Errorf("profile name %q: must be up to 64 letters, digits, '.', '_' and '-', and begin with a letter or digit", name)
	}
	if err := p.Validate(); err != nil {
		return fmt.Errorf("profile %s: %w", name, err)
	}
	f.Profiles[name] = p
	return nil
}

// Update replaces the file at once, with mode 0600, unless change fails. Concurrent calls take turns.
func Update(path string, change func(*File) error) (*File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	lock, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer lock.Close() //nolint:errcheck // it was only locked
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, fmt.Errorf("locking %s: %w", lock.Name(), err)
	}
	f, err := Read(path)
	if err != nil {
		return nil, err
	}
	if err := change(f); err != nil {
		return nil, err
	}
	return f, f.write()
}

func (f *File) write() error {
	text, err := f.encode()
	if err != nil {
		return err
	}
	if len(text) > maxFileBytes {
		return fmt.Errorf("%s would be larger than 1 MiB: delete some profiles", f.path)
	}
	target, _ := filepath.EvalSymlinks(f.path) // a link into a repository of dotfiles stays one; a new file has no target
	file, err := durable.Create(cmp.Or(target, f.path))
	if err != nil {
		return err
	}
	if _, err = file.Write(text); err == nil {
		err = file.Keep()
	}
	return errors.Join(err, file.Close())
}

func (f *File) encode() ([]byte, error) {
	var old, root yaml.Node
	if err := errors.Join(yaml.Unmarshal(f.text, &old), root.Encode(f)); err != nil {
		return nil, err
	}
	document := &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{&root}}
	copyComments(document, &old)
	var text bytes.Buffer
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	err := errors.Join(e.Encode(document), e.Close())
	return text.Bytes(), err
}

// copyComments keeps what a person wrote beside the keys that remain.
func copyComments(to, from *yaml.Node) {
	to.HeadComment, to.LineComment, to.FootComment = from.HeadComment, from.LineComment, from.FootComment
	if to.Kind != from.Kind {
		return
	}
	if to.Kind != yaml.MappingNode {
		if to.Kind == yaml.SequenceNode {
			to.Style = from.Style
		}
		for i := range min(len(to.Content), len(from.Content)) {
			copyComments(to.Content[i], from.Content[i])
		}
		return
	}
	for pair := range slices.Chunk(to.Content, 2) {
		for old := range slices.Chunk(from.Content, 2) {
			if old[0].Value == pair[0].Value {
				copyComments(pair[0], old[0])
				copyComments(pair[1], old[1])
			}
		}
	}
}
