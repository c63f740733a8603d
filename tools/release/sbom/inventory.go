package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
)

// stdlib is the name by which Go's vulnerability database, and so every scanner, knows the standard library.
const stdlib = "stdlib"

// The Public Suffix List is compiled into this package, and the licence of the package's module does not mention it.
const publicSuffixPackage = "golang.org/x/net/publicsuffix"

// inventory is what a binary consists of.
type inventory struct {
	digest     [sha256.Size]byte
	settings   map[string]string // of the build, such as GOOS
	main       *component
	thirdParty []*component // sorted by name
}

// component is a module, the standard library, or third-party files that one of them contains.
type component struct {
	name     string
	version  string
	sum      string // as in go.sum; empty for what the go command does not download
	isModule bool
	source   string // where a recipient gets the source

	root     string          // directory of the source
	dirs     map[string]bool // directories, relative to root, from which files are linked
	imports  map[*component]bool
	licences []string // SPDX identifiers
	texts    []legalText
}

// listedPackage is a part of the output of `go list -json`.
type listedPackage struct {
	ImportPath string
	Dir        string
	Root       string
	Imports    []string
	EmbedFiles []string
	Module     *listedModule // nil in the standard library
}

type listedModule struct {
	Path    string
	Version string
	Dir     string
}

func newComponent(name, version string) *component {
	return &component{name: name, version: version, dirs: map[string]bool{}, imports: map[*component]bool{}}
}

func newModule(m *debug.Module) *component {
	m = cmp.Or(m.Replace, m)
	c := newComponent(m.Path, m.Version)
	c.sum = m.Sum
	c.isModule = true
	c.source = fmt.Sprintf("https://pkg.go.dev/%[1]s@%[2]s, or `go mod download %[1]s@%[2]s`", m.Path, m.Version)
	return c
}

func takeInventory(binary string) (*inventory, error) {
	content, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.Read(bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", binary, err)
	}
	inv := &inventory{digest: sha256.Sum256(content), settings: map[string]string{}, main: newModule(&info.Main)}
	for _, s := range info.Settings {
		inv.settings[s.Key] = s.Value
	}
	packages, err := listPackages(info.Path, inv.settings)
	if err != nil {
		return nil, err
	}
	if err := compareModules(info, packages); err != nil {
		return nil, err
	}
	inv.addModules(info, packages)
	inv.addBundledFiles()
	slices.SortFunc(inv.thirdParty, func(a, b *component) int { return cmp.Compare(a.name, b.name) })

	failures := []error{inv.main.readLicences()}
	for _, c := range inv.thirdParty {
		failures = append(failures, c.readLicences())
	}
	return inv, errors.Join(failures...)
}

// listPackages returns the packages of a command for the platform of its binary, each after those that it imports.
func listPackages(command string, settings map[string]string) ([]listedPackage, error) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Root,Imports,EmbedFiles,Module", "-tags="+settings["-tags"], command)
	list.Env = os.Environ()
	for _, key := range []string{"GOOS", "GOARCH", "CGO_ENABLED"} {
		list.Env = append(list.Env, key+"="+settings[key])
	}
	list.Stderr = os.Stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages of %s: %w", command, err)
	}
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// compareModules makes sure that the licences will be read from the sources that the binary was built from.
func compareModules(info *debug.BuildInfo, packages []listedPackage) error {
	linked := map[string]string{}
	for _, m := range info.Deps {
		linked[m.Path] = m.Version
	}
	listed := map[string]string{}
	for _, p := range packages {
		if p.Module != nil && p.Module.Path != info.Main.Path {
			listed[p.Module.Path] = p.Module.Version
		}
	}
	if !maps.Equal(linked, listed) {
		return errors.New("the binary has other modules than this source tree: build it again")
	}
	return nil
}

func (inv *inventory) addModules(info *debug.BuildInfo, packages []listedPackage) {
	std := newComponent(stdlib, info.GoVersion)
	std.isModule = true
	std.source = "https://go.dev/dl/"
	inv.thirdParty = append(inv.thirdParty, std)
	modules := map[string]*component{info.Main.Path: inv.main}
	for _, m := range info.Deps {
		modules[m.Path] = newModule(m)
		inv.thirdParty = append(inv.thirdParty, modules[m.Path])
	}

	owners := map[string]*component{}
	for _, p := range packages {
		owner := std
		if p.Module == nil {
			// Distributions leave LICENSE and PATENTS out of GOROOT, but keep these identical copies.
			std.root = filepath.Join(p.Root, "src/vendor/golang.org/x/crypto")
		} else {
			owner = modules[p.Module.Path]
			owner.root = p.Module.Dir
		}
		owners[p.ImportPath] = owner
		owner.addPackage(p, owners)
		if p.ImportPath == publicSuffixPackage {
			inv.addPublicSuffixList(owner)
		}
	}
}

func (c *component) addPackage(p listedPackage, owners map[string]*component) {
	for _, path := range p.Imports {
		imported := owners[path]
		if imported != nil && imported != c {
			c.imports[imported] = true
		}
	}
	c.dirs["."] = true
	if p.Module == nil {
		return // Go's own licence covers what the standard library vendors.
	}
	c.addDir(p.Dir)
	for _, file := range p.EmbedFiles {
		c.addDir(filepath.Dir(filepath.Join(p.Dir, file)))
	}
}

// addDir adds the parents too, because a licence file covers all that is below it.
func (c *component) addDir(dir string) {
	for dir = "." + strings.TrimPrefix(dir, c.root); dir != "."; dir = filepath.Dir(dir) {
		c.dirs[filepath.Clean(dir)] = true
	}
}

func (inv *inventory) addPublicSuffixList(owner *component) {
	list := newComponent("Public Suffix List", "")
	list.licences = []string{mpl}
	list.source = "https://publicsuffix.org/list/, at the revision that publicsuffix/table.go names in " + owner.name + " " + owner.version
	owner.imports[list] = true
	inv.thirdParty = append(inv.thirdParty, list)
}

// addBundledFiles finds third-party code in the main module, such as a library of the web UI, by the licence file in its directory.
func (inv *inventory) addBundledFiles() {
	for dir := range inv.main.dirs {
		if dir == "." {
			continue
		}
		delete(inv.main.dirs, dir)
		names, err := legalFiles(filepath.Join(inv.main.root, dir))
		if err == nil && len(names) == 0 {
			continue
		}
		// readLicences reports a directory that cannot be read.
		bundled := newComponent(inv.main.name+"/"+dir, "")
		bundled.root = filepath.Join(inv.main.root, dir)
		bundled.dirs["."] = true
		bundled.source = dir + " in cpnode's source"
		inv.main.imports[bundled] = true
		inv.thirdParty = append(inv.thirdParty, bundled)
	}
}
