package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/test/framework/releases"
)

func TestReleasedKeys(t *testing.T) {
	t.Parallel()
	var lines []string
	for _, k := range config.Keys {
		lines = append(lines, k.Name+" "+k.Type())
	}
	releases.List{File: "keys.txt", Lines: lines, Cure: "Restore the key with its type. A new name can be a second key."}.Check(t)
}

func TestReleasedEnvironment(t *testing.T) {
	t.Parallel()
	lines := []string{
		config.FileEnv, config.EndpointsEnv, config.CAFileEnv, config.CertFileEnv, config.KeyFileEnv,
		config.UserEnv, config.PasswordFileEnv, config.TokenFileEnv, config.ProfileEnv,
	}
	for _, k := range config.Keys {
		lines = append(lines, k.Env())
	}
	releases.List{File: "environment.txt", Lines: lines, Cure: "Keep reading the variable, or restore its key."}.Check(t)
}

func TestReleasedCommands(t *testing.T) {
	t.Parallel()
	root := rootCommand()
	root.InitDefaultVersionFlag()
	releases.List{
		File: "commands.txt", Lines: commandLines(root),
		Cure: "Restore the command, alias or flag with its type. It may be hidden from the help.",
	}.Check(t)
}

// commandLines lists c and the commands below it, with their aliases and flags.
func commandLines(c *cobra.Command) []string {
	path := c.CommandPath()
	lines := []string{path}
	for _, alias := range c.Aliases {
		lines = append(lines, path+", alias "+alias)
	}
	addFlag := func(f *pflag.Flag) {
		if c.HasParent() && (f.Name == "help" || f.Name == "help-all") {
			return // they are listed once, for the root
		}
		lines = append(lines, fmt.Sprintf("%s --%s %s", path, f.Name, f.Value.Type()))
		if f.Shorthand != "" {
			lines = append(lines, fmt.Sprintf("%s --%s, shorthand -%s", path, f.Name, f.Shorthand))
		}
	}
	c.LocalFlags().VisitAll(addFlag)
	c.InheritedFlags().VisitAll(addFlag)
	for _, below := range c.Commands() {
		lines = append(lines, commandLines(below)...)
	}
	return lines
}

func TestReleasedRoutes(t *testing.T) {
	t.Parallel()
	var document struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal(api.OpenAPI(), &document))
	var lines []string
	for path, methods := range document.Paths {
		for method := range methods {
			lines = append(lines, path+" "+strings.ToUpper(method))
		}
	}
	releases.List{File: "routes.txt", Lines: lines, Cure: "Keep serving the route beside its successor."}.Check(t)
}

var (
	// A table without labels has no column for them.
	metricRow = regexp.MustCompile("(?m)^\\| `(cpnode_\\w+)` \\| (counter|gauge|histogram|summary) \\|(?: ([`\\w, ]*) \\| )?")
	// The metrics that all workers have are only named.
	workerMetrics = regexp.MustCompile(`(?m)^Same meaning as for the \[topic purger\].*`)
)

// The page is the source because only a cluster exports all metrics. TestMonitoring compares it with one.
func TestReleasedMetrics(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/metrics.md")
	require.NoError(t, err)
	var lines []string
	for _, row := range metricRow.FindAllStringSubmatch(string(page), -1) {
		lines = append(lines, row[1], row[1]+" is a "+row[2])
		for label := range strings.FieldsSeq(row[3]) {
			lines = append(lines, row[1]+" has the label "+strings.Trim(label, "`,"))
		}
	}
	for _, paragraph := range workerMetrics.FindAllString(string(page), -1) {
		lines = append(lines, metricName.FindAllString(paragraph, -1)...)
	}
	releases.List{File: "metrics.txt", Lines: lines, Cure: "Keep exporting the metric as it was, and run make docs."}.Check(t)
}

var apiVersionsRow = regexp.MustCompile(`(?m)^\| (\d+) \| (\w+) \| (\d+) to (\d+) \|`)

// TestAPIVersionsPage compares the page with the broker's table, which is not exported.
func TestReleasedKafkaVersions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/api-versions.md")
	require.NoError(t, err)
	number := func(digits string) int {
		n, err := strconv.Atoi(digits)
		require.NoError(t, err)
		return n
	}
	var lines []string
	for _, row := range apiVersionsRow.FindAllStringSubmatch(string(page), -1) {
		for version := number(row[3]); version <= number(row[4]); version++ {
			lines = append(lines, fmt.Sprintf("%s (key %s) version %02d", row[2], row[1], version))
		}
	}
	releases.List{File: "kafka.txt", Lines: lines, Cure: "Keep serving the version, and run make docs."}.Check(t)
}
