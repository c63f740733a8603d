package objectstore

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"

	"github.com/cpnode/cpnode/internal/configerr"
)

// The values of Config.Type.
const (
	TypeDirectory = "directory"
	TypeS3        = "s3"
	TypeMemory    = "memory"
)

// Config selects and configures an object store.
type Config struct {
	Type      string // one of the Type constants
	Directory string // root path, for TypeDirectory
	S3        S3Config
	// Prefix is prepended verbatim to every object key, so a path prefix must end in a slash.
	Prefix string
	// Logger receives warnings about the store's configuration when it is opened. It may be nil.
	Logger *slog.Logger
}

// Validate returns an error that names the first invalid field.
func (c *Config) Validate() error {
	switch {
	case c.Type != TypeDirectory && c.Type != TypeS3 && c.Type != TypeMemory:
		return configerr.Errorf("Type", "%q must be %q, %q or %q", c.Type, TypeDirectory, TypeS3, TypeMemory)
	case c.Type == TypeDirectory && c.Directory == "":
		return configerr.Errorf("Directory", "must be given")
	case c.Type == TypeS3 && c.S3.Endpoint == "":
		return configerr.Errorf("S3.Endpoint", "must be given")
	case c.Type == TypeS3 && c.S3.Bucket == "":
		return configerr.Errorf("S3.Bucket", "must be given")
	case c.Type == TypeS3 && !isURL(c.S3.Endpoint):
		return configerr.Errorf("S3.Endpoint", "%q must be a URL of http or https", c.S3.Endpoint)
	case (c.S3.AccessKey == "") != (c.S3.SecretKey == ""):
		return configerr.Errorf("S3.AccessKey, S3.SecretKey", "give both or neither")
	}
	return nil
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// openBucket opens the bucket and warns about settings that are valid but surprising.
func openBucket(ctx context.Context, c *Config) (Store, error) {
	s, err := OpenS3(ctx, c.S3)
	if err != nil || c.Logger == nil {
		return s, err
	}
	if u, err := url.Parse(c.S3.Endpoint); err == nil && strings.Trim(u.Path, "/") != "" {
		c.Logger.Warn("object store: the path of the endpoint is not used; name the bucket and the prefix by their own keys", "endpoint", c.S3.Endpoint, "path", u.Path)
	}
	if s.KeepsVersions(ctx) {
		c.Logger.Warn("object store: the bucket keeps versions, so a deleted object still takes room; give it a lifecycle rule with NoncurrentVersionExpiration", "bucket", c.S3.Bucket)
	}
	return s, nil
}

// Open opens the configured store. The directory or bucket must exist.
func Open(ctx context.Context, c Config) (Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	var s Store
	var err error
	switch c.Type {
	case TypeDirectory:
		s, err = OpenDirectory(c.Directory)
	case TypeS3:
		s, err = openBucket(ctx, &c)
	case TypeMemory:
		s = NewMemory(nil)
	}
	if err != nil {
		return nil, err
	}
	return WithPrefix(s, c.Prefix), nil
}
