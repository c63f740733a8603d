package declaration

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

const maxDeclarationBytes = 16 << 20

// File is the file of apply. A section that is absent is nil.
type File struct {
	Topics       []Topic  `yaml:"topics"`
	Groups       []Group  `yaml:"groups"`
	Users        []User   `yaml:"users"`
	ACLs         []ACL    `yaml:"acls"`
	Quotas       []Quota  `yaml:"quotas"`
	RequireLogin bool     `yaml:"require_login"`
	names        []string // of the items that may be declared only once, each behind its section
	Doubts       []string `yaml:"-"` // to warn of
}

// Read joins files. No file overrides another, so their order does not matter.
func Read(paths []string, stdin io.Reader) (*File, error) {
	all, declaredIn := &File{}, map[string]string{}
	for _, path := range paths {
		d, err := ReadFile(path, stdin)
		if err != nil {
			return nil, err
		}
		for _, name := range d.names {
			if first, twice := declaredIn[name]; twice {
				return nil, fmt.Errorf("%s: %s is declared twice: also in %s", path, name, first)
			}
			declaredIn[name] = path
		}
		all.Topics = joinSections(all.Topics, d.Topics)
		all.Groups = joinSections(all.Groups, d.Groups)
		all.Users = joinSections(all.Users, d.Users)
		all.ACLs = joinSections(all.ACLs, d.ACLs)
		all.Quotas = joinSections(all.Quotas, d.Quotas)
		all.Doubts = append(all.Doubts, d.Doubts...)
		all.RequireLogin = all.RequireLogin || d.RequireLogin
	}
	return all, nil
}

// joinSections keeps an empty section apart from an absent one.
func joinSections[T any](first, second []T) []T {
	if first == nil {
		return second
	}
	return append(first, second...)
}

func declarationText(path string, from io.Reader) ([]byte, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close() //nolint:errcheck // it was only read
		from = file
	}
	return io.ReadAll(io.LimitReader(from, maxDeclarationBytes+1))
}

func (d *File) isEmpty() bool {
	return d.Topics == nil && d.Groups == nil && d.Users == nil && d.ACLs == nil && d.Quotas == nil && !d.RequireLogin
}

// ReadFile reads and validates one file. The path - stands for from.
func ReadFile(path string, from io.Reader) (*File, error) {
	data, err := declarationText(path, from)
	if err != nil {
		return nil, err
	}
	d := &File{}
	if err := d.parse(data, filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	d.Doubts = lists.Map(d.Doubts, func(doubt string) string { return path + ": " + doubt })
	return d, nil
}

func (d *File) parse(data []byte, dir string) error {
	if len(data) > maxDeclarationBytes {
		return fmt.Errorf("is larger than %s", output.Size(maxDeclarationBytes))
	}
	var written writtenItems
	if err := config.DecodeYAML(data, d, &written); err != nil {
		return err
	}
	d.Doubts = written.wideningValues()
	if d.isEmpty() {
		return errors.New("declares no topics, groups, users, acls or quotas")
	}
	return cmp.Or(
		resolveSection(d, "topics", d.Topics, (*Topic).resolve),
		resolveSection(d, "groups", d.Groups, (*Group).resolve),
		resolveSection(d, "users", d.Users, func(u *User) (string, error) { return u.Name, u.Resolve(dir) }),
		resolveSection(d, "acls", d.ACLs, func(a *ACL) (string, error) { return "", a.Resolve() }),
		resolveSection(d, "quotas", d.Quotas, (*Quota).Resolve),
	)
}

// resolveSection validates and completes each item. The names that resolve returns must be unique, or empty.
func resolveSection[T any](d *File, section string, items []T, resolve func(*T) (name string, err error)) error {
	seen := map[string]bool{}
	for i := range items {
		name, err := resolve(&items[i])
		if err != nil {
			return fmt.Errorf("%s, item %d: %w", section, i+1, err)
		}
		if seen[name] {
			return fmt.Errorf("%s, item %d: %s is declared twice", section, i+1, name)
		}
		if name != "" {
			seen[name] = true
			d.names = append(d.names, section+": "+name)
		}
	}
	return nil
}

// CheckPrune keeps a file that is about something else from deleting everything of a kind.
func (d *File) CheckPrune(kinds []string) error {
	sections := map[string]bool{
		"topics": d.Topics != nil, "groups": d.Groups != nil, "users": d.Users != nil, "acls": d.ACLs != nil, "quotas": d.Quotas != nil,
	}
	for _, kind := range kinds {
		switch present, known := sections[kind]; {
		case !known:
			return fmt.Errorf("--prune: %q is not topics, groups, users, acls or quotas", kind)
		case !present:
			return fmt.Errorf("--prune: the file has no %s; write `%s: []` to delete them all", kind, kind)
		}
	}
	return nil
}

// writtenItems has the sections in which an empty key differs from what it seems to mean, as they are written.
type writtenItems struct {
	ACLs   []map[string]any `yaml:"acls"`
	Quotas []map[string]any `yaml:"quotas"`
}

// wideningValues finds keys that are written without a value, as a template does with an unset variable. Such a key
// counts as absent, so its item applies to more than it seems to.
func (w *writtenItems) wideningValues() (doubts []string) {
	sections := map[string][]map[string]any{"acls": w.ACLs, "quotas": w.Quotas}
	for _, c := range []struct{ section, key, effect string }{
		{"acls", "host", "the ACLs apply to all hosts"},
		{"quotas", "user", "the quota applies to the client id, for all users"},
		{"quotas", "client_id", "the quota applies to the user, for all client ids"},
	} {
		for i, fields := range sections[c.section] {
			if value, written := fields[c.key]; written && (value == nil || value == "") {
				doubts = append(doubts, fmt.Sprintf("%s, item %d: %s is empty, so %s", c.section, i+1, c.key, c.effect))
			}
		}
	}
	return doubts
}
