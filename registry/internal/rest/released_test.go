package rest

import (
	"testing"

	"github.com/cpnode/cpnode/test/framework/releases"
)

func TestReleasedRoutes(t *testing.T) {
	var lines []string
	for path, handlers := range routes {
		for method := range handlers {
			lines = append(lines, path+" "+method)
		}
	}
	releases.List{File: "registry-routes.txt", Lines: lines, Cure: "Keep serving the route beside its successor."}.Check(t)
}
