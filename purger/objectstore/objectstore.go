// Package objectstore is the former import path of [github.com/cpnode/cpnode/objectstore]. Its types are aliases, so
// values pass freely between the two.
//
// Deprecated: Import github.com/cpnode/cpnode/objectstore.
package objectstore

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

type (
	// Config is [objectstore.Config].
	Config = objectstore.Config
	// Directory is [objectstore.Directory].
	Directory = objectstore.Directory
	// Lazy is [objectstore.Lazy].
	Lazy = objectstore.Lazy
	// Memory is [objectstore.Memory].
	Memory = objectstore.Memory
	// Object is [objectstore.Object].
	Object = objectstore.Object
	// S3 is [objectstore.S3].
	S3 = objectstore.S3
	// S3Config is [objectstore.S3Config].
	S3Config = objectstore.S3Config
	// Store is [objectstore.Store].
	Store = objectstore.Store
)

// Values of Config.Type.
const (
	TypeDirectory = objectstore.TypeDirectory
	TypeMemory    = objectstore.TypeMemory
	TypeS3        = objectstore.TypeS3
)

// ErrNotFound is [objectstore.ErrNotFound].
var ErrNotFound = objectstore.ErrNotFound

// GetRange calls [objectstore.GetRange].
func GetRange(ctx context.Context, s Store, key string, from, size int64) ([]byte, error) {
	return objectstore.GetRange(ctx, s, key, from, size)
}

// NewLazy calls [objectstore.NewLazy].
func NewLazy(open func(context.Context) (Store, error)) *Lazy { return objectstore.NewLazy(open) }

// NewMemory calls [objectstore.NewMemory].
func NewMemory(now func() time.Time) *Memory { return objectstore.NewMemory(now) }

// Open calls [objectstore.Open].
func Open(ctx context.Context, c Config) (Store, error) { return objectstore.Open(ctx, c) }

// OpenDirectory calls [objectstore.OpenDirectory].
func OpenDirectory(dir string) (*Directory, error) { return objectstore.OpenDirectory(dir) }

// OpenS3 calls [objectstore.OpenS3].
func OpenS3(ctx context.Context, c S3Config) (*S3, error) { return objectstore.OpenS3(ctx, c) }

// WithPrefix calls [objectstore.WithPrefix].
func WithPrefix(s Store, prefix string) Store { return objectstore.WithPrefix(s, prefix) }
