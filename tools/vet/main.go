// Command vet runs the analyzers of go vet on packages that it loads from source. For another platform, go vet would
// first compile all of their dependencies, which takes minutes.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
