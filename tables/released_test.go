package tables

import (
	"maps"
	"slices"
	"testing"

	"github.com/cpnode/cpnode/test/framework/releases"
)

func TestReleasedRoutes(t *testing.T) {
	lines := slices.Collect(maps.Keys(catalogRoutes))
	releases.List{File: "catalog-routes.txt", Lines: lines, Cure: "Keep serving the route beside its successor."}.Check(t)
}
