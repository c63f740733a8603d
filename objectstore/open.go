package objectstore

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// Opener opens the whole bucket of a valid, resolved Config.
type Opener func(context.Context, *Config) (Store, error)

var openers = map[string]Opener{
	TypeDirectory: func(_ context.Context, c *Config) (Store, error) { return OpenDirectory(c.Directory) },
	TypeMemory:    func(context.Context, *Config) (Store, error) { return NewMemory(nil), nil },
	TypeS3:        openBucket,
}

// Register makes a type available to Open. Packages gcs and azure call it from init, so that only programs that
// import them link the clouds' libraries. It panics on a duplicate.
func Register(storeType string, open Opener) {
	if openers[storeType] != nil {
		panic("objectstore: type " + storeType + " is registered twice")
	}
	openers[storeType] = open
}

// openBucket opens the bucket and warns about settings that are valid but surprising.
func openBucket(ctx context.Context, c *Config) (Store, error) {
	s, err := openS3(ctx, c)
	if err != nil {
		return nil, err
	}
	s.watchLifecycle(ctx)
	if c.Logger == nil {
		return s, nil
	}
	if u, err := url.Parse(c.S3.Endpoint); err == nil && strings.Trim(u.Path, "/") != "" {
		c.Logger.Warn("object store: the path of the endpoint is not used; set the bucket and the "+
			"prefix with their own config keys", "endpoint", c.S3.Endpoint, "path", u.Path)
	}
	if s.keepsVersions(ctx) {
		s.hazards.noteVersioning()
	}
	return s, nil
}

// Open opens the configured store. The directory or bucket must exist.
func Open(ctx context.Context, c Config) (Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("object store: %w", err)
	}
	c, _ = c.Resolve() // it is valid
	open := openers[c.Type]
	if open == nil {
		return nil, fmt.Errorf("object store: type %q is not linked: import github.com/cpnode/cpnode/objectstore/%[1]s", c.Type)
	}
	s, err := open(ctx, &c)
	if err != nil {
		return nil, err
	}
	prefix, err := c.prefixInUse(ctx, s)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return WithPrefix(s, prefix), nil
}

// prefixInUse chooses between Prefix and UntrimmedPrefix. Without permission to list, it keeps the untrimmed one,
// under which earlier releases wrote.
func (c *Config) prefixInUse(ctx context.Context, s Store) (string, error) {
	if c.UntrimmedPrefix == "" {
		return c.Prefix, nil
	}
	used := false
	err := s.List(ctx, c.UntrimmedPrefix, "", func(Object) bool {
		used = true
		return false
	})
	switch {
	case err != nil && CauseOf(err) != CauseDenied:
		return "", fmt.Errorf("object store: looking for objects under the untrimmed prefix %q: %w", c.UntrimmedPrefix, err)
	case err == nil && !used:
		return c.Prefix, nil
	}
	c.warn("object store: the prefix keeps its white space, because objects are stored under it or cannot be listed; every "+
		"node needs exactly this prefix",
		"prefix", strconv.Quote(c.UntrimmedPrefix))
	return c.UntrimmedPrefix, nil
}

func (c *Config) warn(message string, args ...any) {
	if c.Logger != nil {
		c.Logger.Warn(message, args...)
	}
}
