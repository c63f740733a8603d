package rest

import (
	"testing"

	"github.com/cpnode/cpnode/test/framework/releases"
)

func TestReleasedRoutes(t *testing.T) {
	names := releases.Names{}
	for path, handlers := range routes {
		for method := range handlers {
			names.Add(path, method)
		}
	}
	names.Check(t, "registry-routes.txt")
}
