package mutation

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChangeKeepsTheLinesAfterIt(t *testing.T) {
	const before = "func f() {\n\ta()\n\tb()\n}\n"
	for after, want := range map[string]string{
		"func f() {\n\tc()\n\tb()\n}\n":                              "func f() {\n\tc()\n\tb()\n}\n",
		"func f() {\n\tb()\n}\n":                                     "func f() {\n\tb()\n\n}\n",
		"func f() {\n\tif x { // why\n\t\tc(\"s\")\n\t}\n\tb()\n}\n": "func f() {\nif x { c ( \"s\" ) ; } ;\n\tb()\n}\n",
	} {
		require.Equal(t, want, onSameLines(before, after))
	}
}
