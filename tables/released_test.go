package tables

import (
	"testing"

	"github.com/cpnode/cpnode/test/framework/releases"
)

func TestReleasedRoutes(t *testing.T) {
	names := releases.Names{}
	for route := range catalogRoutes {
		names.Add(route)
	}
	names.Check(t, "catalog-routes.txt")
}
