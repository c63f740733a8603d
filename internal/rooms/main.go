// Command rooms measures how the code is divided: files and lines of each package, words of
// the documents, the largest types, and how far the files of a package stand in an order.
//
//	go run ./internal/rooms [-dir CHECKOUT] [-top N] [PACKAGE...]
//
// Tests do not count, nor do documents that `make docs` writes. Files are ordered so that as
// few calls as possible go back, from a file to one before it; those that do are counted, and
// for each PACKAGE (a path below the module, such as raftnode) the worst are named.
package main

import (
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

func main() {
	dir := flag.String("dir", ".", "checkout to measure")
	top := flag.Int("top", 12, "how many packages, types and calls to show")
	flag.Parse()
	if err := run(os.Stdout, *dir, *top, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "rooms:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, dir string, top int, named []string) error {
	packages, err := load(dir)
	if err != nil {
		return err
	}
	pages, words, err := documents(dir)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	slices.SortStableFunc(packages, func(a, b room) int { return b.lines - a.lines })
	listPackages(w, packages, top)
	var types []typeSize
	for _, p := range packages {
		types = append(types, p.types...)
	}
	slices.SortStableFunc(types, func(a, b typeSize) int { return b.fields + b.methods - a.fields - a.methods })
	fmt.Fprintln(w, "\ntype\tfields\tmethods\tin files")
	for _, t := range types[:min(top, len(types))] {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\n", t.name, t.fields, t.methods, t.files)
	}
	fmt.Fprintf(w, "\n%d documents\t%d words\n", pages, words)
	for _, p := range packages {
		if slices.Contains(named, p.name) {
			describe(w, p, top)
		}
	}
	return w.Flush()
}

// listPackages shows the first so many packages, and the sums of all.
func listPackages(w io.Writer, packages []room, top int) {
	const row = "%s\t%d\t%d\t%d\t%d\n"
	fmt.Fprintln(w, "package\tfiles\tlines\tcalls between files\tof these back")
	var files, lines, calls, backs int
	for i, p := range packages {
		back, all := p.calls.back(p.calls.order())
		if i < top {
			fmt.Fprintf(w, row, p.name, p.files, p.lines, all, back)
		}
		files, lines, calls, backs = files+p.files, lines+p.lines, calls+all, backs+back
	}
	fmt.Fprintf(w, row, fmt.Sprintf("all %d packages", len(packages)), files, lines, calls, backs)
}

// describe shows the order of a package's files, and most of the calls that go back.
func describe(w io.Writer, p room, top int) {
	order := p.calls.order()
	fmt.Fprintf(w, "\n%s, in order: %s\n", p.name, strings.Join(order, " "))
	backward := p.calls.backward(order)
	for _, c := range backward[:min(top, len(backward))] {
		fmt.Fprintf(w, "%d back\t%s calls %s\n", p.calls[c], c.from, c.to)
	}
}

// generated is what documents say of themselves that `make docs` writes.
const generated = "ritten by `make docs`"

// documents counts the Markdown files of a checkout, and their words.
func documents(dir string) (pages, words int, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != dir && strings.HasPrefix(d.Name(), "."):
			return filepath.SkipDir
		case d.IsDir() || filepath.Ext(path) != ".md":
			return nil
		}
		text, err := os.ReadFile(path)
		if err == nil && !strings.Contains(string(text), generated) {
			pages++
			words += len(strings.Fields(string(text)))
		}
		return err
	})
	return pages, words, err
}
