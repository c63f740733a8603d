package config

import (
	"cmp"
	"fmt"
	"strings"
)

// exampleColumns is where comments end.
const exampleColumns = 100

// Example is a file of all keys. Those that are not commented out are what a node needs.
func Example() string {
	defaults := Default()
	defaults.Node.NodeID = "a"
	var b strings.Builder
	b.WriteString("# cpnode configuration. Use it with: cpnode serve --config FILE\n" +
		"# Commented-out lines show the defaults. Numbers accept units: 5s, 7d, 8MiB.\n")
	for _, g := range groups {
		fmt.Fprintf(&b, "\n# == %s\n", g.title)
		for _, k := range g.keys {
			b.WriteString("\n")
			wrap(&b, "#", "#", k.Meaning, exampleColumns)
			off := "#"
			if k.Name == "node.id" {
				off = ""
			}
			fmt.Fprintf(&b, "%s%s: %s\n", off, k.Name, cmp.Or(k.Value(&defaults), `""`)) // an empty value must not be none
		}
	}
	return b.String()
}
