// Command roots prints Mozilla's certificate authorities as PEM, in the version that tools/go.mod pins. The machine's own
// list would make the image depend on where it is built.
package main

import (
	"encoding/pem"
	"fmt"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func main() {
	for root := range bundle.Roots() {
		// PEM cannot say that Mozilla distrusts only an authority's newer certificates. Such an authority stays in,
		// because an object store may still have an older one.
		if err := pem.Encode(os.Stdout, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			fmt.Fprintln(os.Stderr, "roots:", err)
			os.Exit(1)
		}
	}
}
