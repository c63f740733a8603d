package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/cpnode/cpnode/jepsen/sim"
	"github.com/cpnode/cpnode/jepsen/sim/exact"
	"github.com/cpnode/cpnode/test/framework/must"
)

const module = "github.com/cpnode/cpnode/"

// part is a part of the product whose statements are summed.
type part struct {
	name, folder string
	without      []string
}

var parts = []part{
	{"broker, without migration", "broker", []string{"broker/migrate", "broker/internal/migration"}},
	{"tables", "tables", nil},
	{"the mirror", "archive/internal/mirror", nil},
	{"archive", "archive", []string{"archive/internal/mirror"}},
	{"registry", "registry", nil},
	{"ops", "ops", nil},
}

func (p part) has(pkg string) bool {
	isBelow := func(folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }
	return isBelow(p.folder) && !slices.ContainsFunc(p.without, isBelow)
}

// buildCounting builds this command so that it counts the statements of the parts.
func buildCounting(ctx context.Context, dir string) (binary string) {
	patterns := []string{exact.Command} // a program writes no counts unless its main package has them
	for _, p := range parts {
		patterns = append(patterns, module+p.folder+"/...")
	}
	binary = filepath.Join(dir, "counting")
	runGo(ctx, "build", "-tags", exact.Tag, "-coverpkg", strings.Join(patterns, ","), "-o", binary, exact.Command)
	return binary
}

func runGo(ctx context.Context, args ...string) {
	out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput()
	must.Hold(err == nil, "go %s: %w\n%s", args[0], err, out)
}

// share is some statements.
type share struct{ reached, all int }

func (s share) String() string {
	return fmt.Sprintf("%d\t%.0f %%", s.all, 100*float64(s.reached)/float64(max(s.all, 1)))
}

// sharesOf sums a coverage profile by package. Each line has a block, its statements, and its count.
func sharesOf(profile []byte) map[string]share {
	shares := map[string]share{}
	for lines := bufio.NewScanner(bytes.NewReader(profile)); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) != 3 {
			continue
		}
		pkg := strings.TrimPrefix(path.Dir(fields[0]), module)
		statements := must.Get(strconv.Atoi(fields[1]))
		s := shares[pkg]
		s.all += statements
		if fields[2] != "0" {
			s.reached += statements
		}
		shares[pkg] = s
	}
	return shares
}

// reportStatements writes the profile of all runs to a file, and prints what they have reached of each package and part.
func reportStatements(ctx context.Context, out io.Writer, counts, profile string) {
	runGo(ctx, "tool", "covdata", "textfmt", "-i", counts, "-o", profile)
	shares := sharesOf(must.Get(os.ReadFile(profile)))
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\nPACKAGE\tSTATEMENTS\tREACHED\n")
	sums := make([]share, len(parts))
	for _, pkg := range slices.Sorted(maps.Keys(shares)) {
		if i := slices.IndexFunc(parts, func(p part) bool { return p.has(pkg) }); i >= 0 {
			fmt.Fprintf(w, "%s\t%s\n", pkg, shares[pkg])
			sums[i].all += shares[pkg].all
			sums[i].reached += shares[pkg].reached
		}
	}
	fmt.Fprintf(w, "\nPART\tSTATEMENTS\tREACHED\n")
	for i, p := range parts {
		fmt.Fprintf(w, "%s\t%s\n", p.name, sums[i])
	}
	must.Do(w.Flush())
	fmt.Fprintf(out, "\nto see the lines: go tool cover -html %s\n", profile)
}

// reportSituations also names those that no seed has reached.
func reportSituations(w io.Writer, reached map[string]int) {
	fmt.Fprintf(w, "\nSITUATION\tSEEDS\n")
	for _, name := range sim.Situations() {
		fmt.Fprintf(w, "%s\t%d\n", name, reached[name])
	}
}
