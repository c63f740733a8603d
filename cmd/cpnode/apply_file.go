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
	doubts       []string        // to warn of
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
		all.doubts = append(all.doubts, d.doubts...)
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

func (d *declaration) isEmpty() bool {
	return d.Topics == nil && d.Users == nil && d.ACLs == nil && d.Quotas == nil && !d.RequireLogin
}

func readDeclaration(path string, from io.Reader) (*declaration, error) {
	data, err := declarationText(path, from)
	if err != nil {
		return nil, err
	}
	d := &declaration{}
	if err := d.parse(data, filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	d.doubts = nameEach(wideningValues(data), func(doubt string) string { return path + ": " + doubt })
	return d, nil
}

func (d *declaration) parse(data []byte, dir string) error {
	if len(data) > maxDeclarationBytes {
		return fmt.Errorf("is larger than %s", size(maxDeclarationBytes))
	}
	if err := config.DecodeYAML(data, d); err != nil {
		return err
	}
	if d.isEmpty() {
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

// wideningValues finds keys that are written without a value, as a template does with an unset variable. Such a key
// counts as absent, so its item applies to more than it seems to.
func wideningValues(data []byte) (doubts []string) {
	var sections map[string]any
	_ = config.DecodeYAML(data, &sections) // it was accepted as a declaration
	for _, c := range []struct{ section, key, effect string }{
		{"acls", "host", "the ACLs apply to all hosts"},
		{"quotas", "user", "the quota is that of the client id, for all users"},
		{"quotas", "client_id", "the quota is that of the user, for all client ids"},
	} {
		items, _ := sections[c.section].([]any)
		for i, item := range items {
			fields, _ := item.(map[string]any)
			if value, written := fields[c.key]; written && (value == nil || value == "") {
				doubts = append(doubts, fmt.Sprintf("%s, item %d: %s is empty, so %s", c.section, i+1, c.key, c.effect))
			}
		}
	}
	return doubts
}
