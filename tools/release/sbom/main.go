// Command sbom describes the third-party code in a Go binary. `sbom [flags] BINARY` writes two files beside it:
//
//   - BINARY.cdx.json is a CycloneDX bill of materials, which has passed the format's published schema.
//   - BINARY.notices.txt has the licence and NOTICE texts of the same components.
//
// The binary's own build information says which modules are linked, and the go command finds their sources. So the working
// directory must be in the module that the binary was built from. The output depends on no clock and no path.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

// release is what a binary does not say about itself.
type release struct {
	version string
	commit  string
	time    time.Time
}

func main() {
	version := flag.String("version", "0.0.0", "version of the release")
	commit := flag.String("commit", "", "commit that the binary was built from")
	seconds := flag.Int64("time", 0, "time of that commit, in seconds since 1970")
	tools := flag.String("tools", "tools", "directory of the module that pins CycloneDX's schema")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: sbom [flags] BINARY")
		os.Exit(2)
	}
	if err := run(flag.Arg(0), *tools, release{*version, *commit, time.Unix(*seconds, 0)}); err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

func run(binary, tools string, r release) error {
	inv, err := takeInventory(binary)
	if err != nil {
		return err
	}
	bom, err := encodeBOM(inv, r)
	if err != nil {
		return err
	}
	if err := validateBOM(bom, tools); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(binary+".cdx.json", bom, 0o644),
		os.WriteFile(binary+".notices.txt", encodeNotices(inv, r), 0o644),
	)
}
