package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

const maxDeclarationBytes = 16 << 20

// declaration is the file of apply. A section that is absent is nil.
type declaration struct {
	Topics       []declaredTopic `yaml:"topics"`
	Users        []declaredUser  `yaml:"users"`
	ACLs         []declaredACL   `yaml:"acls"`
	Quotas       []declaredQuota `yaml:"quotas"`
	RequireLogin bool            `yaml:"require_login"`
	names        []string        // of the items that may be declared only once, each behind its section
}

// readDeclarations joins files. No file overrides another, so their order does not matter.
func readDeclarations(paths []string, stdin io.Reader) (*declaration, error) {
	all, declaredIn := &declaration{}, map[string]string{}
	for _, path := range paths {
		d, err := readDeclaration(path, stdin)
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
		all.Users = joinSections(all.Users, d.Users)
		all.ACLs = joinSections(all.ACLs, d.ACLs)
		all.Quotas = joinSections(all.Quotas, d.Quotas)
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

func readDeclaration(path string, from io.Reader) (*declaration, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close() //nolint:errcheck // it was only read
		from = file
	}
	data, err := io.ReadAll(io.LimitReader(from, maxDeclarationBytes+1))
	if err != nil {
		return nil, err
	}
	d := &declaration{}
	if err := d.parse(data, filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}

func (d *declaration) parse(data []byte, dir string) error {
	if len(data) > maxDeclarationBytes {
		return fmt.Errorf("is larger than %s", size(maxDeclarationBytes))
	}
	if err := config.DecodeYAML(data, d); err != nil {
		return err
	}
	if d.Topics == nil && d.Users == nil && d.ACLs == nil && d.Quotas == nil && !d.RequireLogin {
		return errors.New("declares no topics, users, acls or quotas")
	}
	return cmp.Or(
		resolveSection(d, "topics", d.Topics, (*declaredTopic).resolve),
		resolveSection(d, "users", d.Users, func(u *declaredUser) (string, error) { return u.Name, u.resolve(dir) }),
		resolveSection(d, "acls", d.ACLs, func(a *declaredACL) (string, error) { return "", a.resolve() }),
		resolveSection(d, "quotas", d.Quotas, (*declaredQuota).resolve),
	)
}

// resolveSection validates and completes each item. The names that resolve returns must be unique, or empty.
func resolveSection[T any](d *declaration, section string, items []T, resolve func(*T) (name string, err error)) error {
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

// checkPrune keeps a file that is about something else from deleting everything of a kind.
func (d *declaration) checkPrune(kinds []string) error {
	sections := map[string]bool{"topics": d.Topics != nil, "users": d.Users != nil, "acls": d.ACLs != nil, "quotas": d.Quotas != nil}
	for _, kind := range kinds {
		switch present, known := sections[kind]; {
		case !known:
			return fmt.Errorf("--prune: %q is not topics, users, acls or quotas", kind)
		case !present:
			return fmt.Errorf("--prune: the file has no %s; write `%s: []` to delete them all", kind, kind)
		}
	}
	return nil
}
