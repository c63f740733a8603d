package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

const noticesHeading = `Third-party notices for cpnode %s (%s/%s)

cpnode is under the Apache License 2.0. Its binary contains the components below, under their own licences.
"stdlib" is Go's runtime and standard library.

`

const mplHeading = `
These components are under the Mozilla Public License 2.0 (https://mozilla.org/MPL/2.0/), which entitles you to
their source. You can get it here:

`

func encodeNotices(inv *inventory, r release) []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, noticesHeading, r.version, inv.settings["GOOS"], inv.settings["GOARCH"])
	var mplSources string
	for _, c := range inv.thirdParty {
		fmt.Fprintf(&out, "  %s: %s\n", c.title(), strings.Join(c.licences, ", "))
		if slices.Contains(c.licences, mpl) {
			mplSources += fmt.Sprintf("  %s\n    %s\n", c.title(), c.source)
		}
	}
	if mplSources != "" {
		out.WriteString(mplHeading + mplSources)
	}
	rule := strings.Repeat("=", 100)
	for _, c := range inv.thirdParty {
		for _, t := range c.texts {
			fmt.Fprintf(&out, "\n%s\n%s: %s\n%s\n\n%s\n", rule, c.title(), t.path, rule, bytes.TrimRight(t.text, "\r\n"))
		}
	}
	return out.Bytes()
}

func (c *component) title() string { return strings.TrimSpace(c.name + " " + c.version) }
