// Package s3server is the former import path of [github.com/cpnode/cpnode/objectstore/s3server].
//
// Deprecated: Import github.com/cpnode/cpnode/objectstore/s3server.
package s3server

import "github.com/cpnode/cpnode/objectstore/s3server"

// The server's credentials.
const (
	AccessKey = s3server.AccessKey
	SecretKey = s3server.SecretKey
	Region    = s3server.Region
)

// ErrOffline is [s3server.ErrOffline].
var ErrOffline = s3server.ErrOffline

// Server is [s3server.Server].
type Server = s3server.Server

// New calls [s3server.New].
func New(dir string) (*Server, error) { return s3server.New(dir) }
