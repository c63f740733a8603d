package mutation

import (
	"context"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/test/framework/overlay"
)

// BuildProgram builds a main package with an overlay of one file. It first compiles only that file's package, and links it
// with the unchanged others. That takes a tenth of the time, and the linker refuses it if the package's export data has changed.
func BuildProgram(ctx context.Context, binary, pkg, tags, overlayFile string) error {
	if relink(ctx, binary, pkg, tags, overlayFile) == nil {
		return nil
	}
	return Build(ctx, binary, pkg, "build", "-tags", tags, "-overlay", overlayFile)
}

// unchanged holds, by main package and tags, the function that compiles it once and lists the archives.
var unchanged sync.Map

func relink(ctx context.Context, binary, pkg, tags, overlayFile string) error {
	replaced, err := overlay.Read(overlayFile)
	if err != nil {
		return err
	}
	list, _ := unchanged.LoadOrStore(pkg+" "+tags, sync.OnceValues(func() (string, error) { return archives(ctx, tags, "-deps", pkg) }))
	config, err := list.(func() (string, error))()
	if err != nil {
		return err
	}
	mainArchive := strings.TrimSpace(config[strings.LastIndex(config, "=")+1:]) // dependencies come first
	for original, changed := range replaced {
		if err := keepLineNumbers(original, changed); err != nil {
			return err
		}
		line, err := archives(ctx, tags, "-overlay", overlayFile, filepath.Dir(original))
		if err != nil {
			return err
		}
		name, _, _ := strings.Cut(line, "=")
		if strings.Contains(config, name+"="+mainArchive) {
			return fmt.Errorf("%s is of the main package", original)
		}
		config += line // the last line of a package counts
	}
	if err := os.WriteFile(binary+".importcfg", []byte(config+buildInfo(tags)), 0o600); err != nil {
		return err
	}
	return exec.CommandContext(ctx, "go", "tool", "link", "-s", "-w", "-importcfg", binary+".importcfg", "-o", binary, mainArchive).Run()
}

// buildInfo is the line of the linker's import configuration that records the tags, as go build does. The fault runner
// reads them from the binary, and leaves out the faults that need a missing one.
func buildInfo(tags string) string {
	info := debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "-tags", Value: tags}}}
	frame := strings.Repeat("-", 16) // readers drop this many bytes at each end
	return fmt.Sprintf("modinfo %q\n", frame+info.String()+frame)
}

// archives compiles packages, and returns their lines of the linker's import configuration.
func archives(ctx context.Context, tags string, args ...string) (string, error) {
	list := []string{"list", "-export", quickCompile, "-tags", tags, "-f", "{{if .Export}}packagefile {{.ImportPath}}={{.Export}}{{end}}"}
	out, err := exec.CommandContext(ctx, "go", slices.Concat(list, args)...).Output()
	return string(out), err
}

// keepLineNumbers rewrites a changed file so that what follows the change stays on its lines, which are in the export data.
func keepLineNumbers(original, changed string) error {
	before, err := os.ReadFile(original)
	if err != nil {
		return err
	}
	after, err := os.ReadFile(changed)
	if err != nil {
		return err
	}
	return os.WriteFile(changed, []byte(onSameLines(string(before), string(after))), 0o600)
}

func onSameLines(before, after string) string {
	old, lines := strings.SplitAfter(before, "\n"), strings.SplitAfter(after, "\n")
	common, first, last := min(len(old), len(lines))-1, 0, 0 // one line of each remains between the two
	for first < common && old[first] == lines[first] {
		first++
	}
	for first+last < common && old[len(old)-1-last] == lines[len(lines)-1-last] {
		last++
	}
	change := strings.Join(lines[first:len(lines)-last], "")
	if len(lines) > len(old) {
		change = onOneLine(change) + "\n"
	}
	padding := strings.Repeat("\n", max(len(old)-first-last-strings.Count(change, "\n"), 0))
	return strings.Join(lines[:first], "") + change + padding + strings.Join(lines[len(lines)-last:], "")
}

// onOneLine drops comments, and writes out the semicolons that line breaks stood for.
func onOneLine(code string) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), []byte(code), nil, 0)
	var words []string
	for {
		switch _, t, literal := s.Scan(); {
		case t == token.EOF:
			return strings.Join(words, " ")
		case t.IsLiteral():
			words = append(words, literal)
		default:
			words = append(words, t.String())
		}
	}
}
