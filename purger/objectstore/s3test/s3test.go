// Package s3test is the former import path of [github.com/cpnode/cpnode/objectstore/s3test].
//
// Deprecated: Import github.com/cpnode/cpnode/objectstore/s3test.
package s3test

import (
	"testing"

	"github.com/cpnode/cpnode/objectstore/s3test"
)

// Server is [s3test.Server].
type Server = s3test.Server

// Start calls [s3test.Start].
func Start(t testing.TB) *Server {
	t.Helper()
	return s3test.Start(t)
}
