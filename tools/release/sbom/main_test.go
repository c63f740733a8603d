package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/require"
)

var testRelease = release{version: "1.2.3", commit: "abc", time: time.Unix(86400, 0)}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

// build compiles the command in the working directory.
func build(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "binary")
	compile := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, ".")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	output, err := compile.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return binary
}

// enterProgram changes to a new program that embeds a library of its UI, links one module, and requires another only on Windows.
// It returns the directory of the tools' module.
func enterProgram(t *testing.T) string {
	t.Helper()
	tools, err := filepath.Abs("../..")
	require.NoError(t, err)
	apache := read(t, "../../../LICENSE")
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{
		"go.mod": "module example.org/program\ngo 1.26\nrequire (\nexample.org/linked v1.0.0\nexample.org/other v1.0.0\n)\n" +
			"replace example.org/linked => ./linked\nreplace example.org/other => ./other\n",
		"main.go": "package main\nimport _ \"embed\"\nimport _ \"example.org/linked/used/deep\"\n" +
			"//go:embed ui/chart/chart.js\nvar chart string\nfunc main() {}\n",
		"main_windows.go":          "package main\nimport _ \"example.org/other\"\n",
		"LICENSE":                  apache,
		"ui/chart/chart.js":        "",
		"ui/chart/LICENSE.md":      apache + "of the chart",
		"linked/go.mod":            "module example.org/linked\n",
		"linked/LICENSE":           apache,
		"linked/NOTICE.txt":        "notice of the module",
		"linked/used/LICENSE":      apache + "of the used package",
		"linked/used/deep/deep.go": "package deep\n",
		"linked/unused/LICENSE":    "of the unused package",
		"other/go.mod":             "module example.org/other\n",
		"other/other.go":           "package other\n",
	} {
		write(t, path, text)
	}
	return tools
}

func readBOM(t *testing.T, binary string) (cdx.BOM, map[string]cdx.Component) {
	t.Helper()
	var bom cdx.BOM
	require.NoError(t, json.Unmarshal([]byte(read(t, binary+".cdx.json")), &bom))
	byName := map[string]cdx.Component{}
	for _, c := range *bom.Components {
		byName[c.Name] = c
	}
	return bom, byName
}

func TestOnlyWhatIsLinkedIsListed(t *testing.T) {
	tools := enterProgram(t)
	binary := build(t)
	require.NoError(t, run(binary, tools, testRelease))

	bom, components := readBOM(t, binary)
	require.Len(t, components, 3)
	require.Equal(t, "Apache-2.0", (*components["./linked"].Licenses)[0].License.ID)
	require.Equal(t, "BSD-3-Clause", (*components[stdlib].Licenses)[0].License.ID)
	require.Contains(t, components, "example.org/program/ui/chart")
	require.Len(t, *(*bom.Dependencies)[0].Dependencies, 3)
	require.Equal(t, fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, binary)))), (*bom.Metadata.Component.Hashes)[0].Value)

	notices := read(t, binary+".notices.txt")
	for _, text := range []string{"notice of the module", "of the used package", "of the chart", "The Go Authors"} {
		require.Contains(t, notices, text)
	}
	require.NotContains(t, notices, "of the unused package")
}

func TestDoubtfulSourcesFailTheRelease(t *testing.T) {
	for want, change := range map[string]func(*testing.T){
		"has no licence file": func(t *testing.T) { require.NoError(t, os.Remove("linked/LICENSE")) },
		"is no known licence": func(t *testing.T) { write(t, "linked/used/LICENSE", "All rights reserved.") },
		"is Apache-2.0": func(t *testing.T) {
			before := accepted
			t.Cleanup(func() { accepted = before })
			accepted = []string{"BSD-3-Clause"}
		},
		"has other modules": func(t *testing.T) { write(t, "more.go", read(t, "main_windows.go")) },
	} {
		t.Run(want, func(t *testing.T) {
			tools := enterProgram(t)
			binary := build(t)
			change(t)
			require.ErrorContains(t, run(binary, tools, testRelease), want)
			require.NoFileExists(t, binary+".cdx.json")
			require.NoFileExists(t, binary+".notices.txt")
		})
	}
}

func TestHashesAreThoseOfGoSum(t *testing.T) {
	tools := enterProgram(t)
	sums := read(t, filepath.Join(tools, "go.sum"))
	write(t, "go.sum", sums)
	write(t, "go.mod", read(t, filepath.Join(tools, "go.mod")))
	write(t, "main.go", "package main\nimport _ \"github.com/google/uuid\"\nfunc main() {}\n")
	binary := build(t)
	require.NoError(t, run(binary, tools, testRelease))
	_, components := readBOM(t, binary)
	c := components["github.com/google/uuid"]
	require.Equal(t, "pkg:golang/github.com/google/uuid@"+c.Version, c.PackageURL)
	hash, err := hex.DecodeString((*c.Hashes)[0].Value)
	require.NoError(t, err)
	require.Contains(t, sums, c.Name+" "+c.Version+" h1:"+base64.StdEncoding.EncodeToString(hash))

	unknownLicence := bytes.ReplaceAll([]byte(read(t, binary+".cdx.json")), []byte("Apache-2.0"), []byte("Apache-9"))
	require.ErrorContains(t, validateBOM(unknownLicence, tools), "validation failed")
}

func TestNoticesSayWhereMPLSourcesAre(t *testing.T) {
	inv := &inventory{}
	inv.addPublicSuffixList(newComponent("golang.org/x/net", "v1.0.0"))
	require.Contains(t, string(encodeNotices(inv, testRelease)), mplHeading+"  Public Suffix List\n    https://publicsuffix.org/list/")
}
