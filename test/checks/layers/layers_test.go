// Package layers_test checks that every import within the module points to a lower layer.
package layers_test

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const module = "github.com/cpnode/cpnode/"

// layers lists the directories from the top to the bottom. A package may import the packages of its own directory and those of
// lower layers. The directories of one layer do not import each other, except in the harness. docs/design.md describes the layers.
var layers = [][]string{
	harness: {"deploy", "examples", "jepsen", "test", "tools"},
	{"cmd"},
	{"bench"},
	{"server"},
	{"pruner", "purger", "scrub", "switch"},
	{"broker", "tables"},
	{"admin", "registry"},
	{"api"},
	{"archive"},
	{"raftnode"},
	{"access", "fsm", "worker"},
	{"ops"},
	{"objectstore", "store"},
	{"internal/health", "internal/net", "internal/storeio"},
	{"internal/kafka"},
	{"internal/base"},
}

// harness is the top layer, which the product does not link.
const harness = 0

// testHelpers are the names of the packages that belong to the harness, although they are located beside the code that they help to test.
var testHelpers = []string{"batchtest", "brokertest", "copytest", "mergetest", "s3test", "sidetest", "storetest"}

// locate returns the layer of a package, and the directory by which layers lists the package. The layer is -1 if none does.
func locate(pkg string) (layer int, directory string) {
	if slices.Contains(testHelpers, path.Base(pkg)) {
		return harness, "test"
	}
	for layer, directories := range layers {
		for _, directory := range directories {
			if strings.HasPrefix(pkg+"/", directory+"/") {
				return layer, directory
			}
		}
	}
	return -1, ""
}

func mayImport(importer, imported string) bool {
	from, fromDirectory := locate(importer)
	to, toDirectory := locate(imported)
	return from == harness || from < to || fromDirectory == toDirectory
}

// violations returns a message for each Go file that has no layer, and for each import that the layers forbid. The files of all
// platforms and build tags count. Tests may import any package.
func violations(t *testing.T, tree fs.FS) (messages []string) {
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && !holdsSource(name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		pkg := path.Dir(name)
		if layer, _ := locate(pkg); layer < 0 {
			messages = append(messages, name+" has no layer")
			return nil
		}
		for _, imported := range moduleImports(t, tree, name) {
			if !mayImport(pkg, imported) {
				messages = append(messages, fmt.Sprintf("%s imports %s, which is not in a lower layer", name, imported))
			}
		}
		return nil
	})
	require.NoError(t, err)
	return messages
}

// holdsSource is false for the directories of test data, of build outputs and of other tools.
func holdsSource(directory string) bool {
	base := path.Base(directory)
	isOutput := directory == "bin" || directory == "dist"
	return !isOutput && !strings.HasPrefix(base, ".") && !slices.Contains([]string{"testdata", "node_modules"}, base)
}

// moduleImports returns the packages of this module that a file imports.
func moduleImports(t *testing.T, tree fs.FS, name string) (packages []string) {
	source, err := fs.ReadFile(tree, name)
	require.NoError(t, err)
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ImportsOnly)
	require.NoError(t, err)
	for _, spec := range file.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		require.NoError(t, err)
		if pkg, isOwn := strings.CutPrefix(imported, module); isOwn {
			packages = append(packages, pkg)
		}
	}
	return packages
}

func TestImportsPointToLowerLayers(t *testing.T) {
	tree := os.DirFS("../../..")
	require.Empty(t, violations(t, tree))
	for _, directory := range slices.Concat(layers...) {
		_, err := fs.Stat(tree, directory)
		require.NoError(t, err, "layers lists a directory that does not exist")
	}
}

func TestPlantedImportsAreFound(t *testing.T) {
	for _, c := range []struct {
		importer, imported string
		isAllowed          bool
	}{
		{"ops", "store", true},
		{"broker/group", "broker/internal/errcode", true},
		{"broker/brokertest", "server", true},
		{"store", "ops", false},
		{"store/internal/engine", "api/wire", false},
		{"internal/base/sleep", "internal/net/hostport", false},
		{"tables", "broker", false},
		{"cmd/cpnode", "jepsen/network", false},
		{"broker/merge", "broker/merge/internal/mergetest", false},
		{"internal/helpers", "internal/base/sleep", false},
	} {
		source := fmt.Sprintf("package p\n\nimport _ %q\n", module+c.imported)
		tree := fstest.MapFS{c.importer + "/planted.go": {Data: []byte(source)}}
		require.Equal(t, c.isAllowed, len(violations(t, tree)) == 0, "%s imports %s", c.importer, c.imported)
	}
}
