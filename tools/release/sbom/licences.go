package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/google/licensecheck"
)

const mpl = "MPL-2.0"

// accepted has the licences whose conditions for a binary the notices meet. Read a licence before you add it.
var accepted = []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "CC0-1.0", "ISC", "MIT", mpl}

var (
	licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying)([-._].*)?$`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents)([-._].*)?$`)
)

// legalText is a licence, NOTICE or PATENTS file.
type legalText struct {
	path string // relative to the component's root
	text []byte
}

// legalFiles returns the names of a directory's legal texts, in order.
func legalFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() || filepath.Ext(name) == ".go" {
			continue
		}
		if licenceName.MatchString(name) || noticeName.MatchString(name) {
			names = append(names, name)
		}
	}
	return names, err
}

// readLicences reads the legal texts that cover the linked files. Those of packages that are not linked are left out.
func (c *component) readLicences() error {
	for _, dir := range slices.Sorted(maps.Keys(c.dirs)) {
		names, err := legalFiles(filepath.Join(c.root, dir))
		if err != nil {
			return err
		}
		if dir == "." && !slices.ContainsFunc(names, licenceName.MatchString) {
			return fmt.Errorf("%s %s has no licence file in %s: use a version or a distribution that has one", c.name, c.version, c.root)
		}
		for _, name := range names {
			if err := c.readText(filepath.Join(dir, name)); err != nil {
				return fmt.Errorf("%s %s: %w", c.name, c.version, err)
			}
		}
	}
	slices.Sort(c.licences)
	c.licences = slices.Compact(c.licences)
	return nil
}

func (c *component) readText(path string) error {
	text, err := os.ReadFile(filepath.Join(c.root, path))
	if err != nil {
		return err
	}
	c.texts = append(c.texts, legalText{path, text})
	if !licenceName.MatchString(filepath.Base(path)) {
		return nil
	}
	matches := licensecheck.Scan(text).Match
	if len(matches) == 0 {
		return fmt.Errorf("%s is no known licence: do without this code", path)
	}
	for _, match := range matches {
		if !slices.Contains(accepted, match.ID) {
			return fmt.Errorf("%s is %s: do without this code, or accept the licence in tools/release/sbom/licences.go", path, match.ID)
		}
		c.licences = append(c.licences, match.ID)
	}
	return nil
}
