package merge

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/configerr"
)

// Config is merge.* of the configuration.
type Config struct {
	Interval time.Duration
	// MinAge is how old batches are that are merged for the first time: until then their
	// readers have them in memory, and there are more of them to merge.
	MinAge time.Duration
	// MaxBytesPerSecond bounds what all mergers together copy; 0: nothing does.
	MaxBytesPerSecond int64
	// MaxObjectBytes bounds a merged object.
	MaxObjectBytes int64
	// MaxDeadAge bounds how long dead bytes stay in an object, however live it is; 0: nothing does. The merger empties the
	// object within three quarters of it, and leaves the rest to the file cleaner.
	MaxDeadAge time.Duration
}

// DefaultConfig is what docs/configuration.md says.
func DefaultConfig() Config {
	return Config{Interval: 10 * time.Second, MinAge: time.Minute, MaxObjectBytes: 32 << 20}
}

// Validate names the first field that is wrong.
func (c *Config) Validate() error {
	if c.MaxObjectBytes < rewrite.RowBytes {
		return configerr.Errorf("MaxObjectBytes", "must be at least %d, the size of a merged batch", rewrite.RowBytes)
	}
	return cmp.Or(
		configerr.AtLeast("Interval", c.Interval, 1),
		configerr.AtLeast("MinAge", c.MinAge, 0),
		configerr.AtLeast("MaxDeadAge", c.MaxDeadAge, 0),
		configerr.AtLeast("MaxBytesPerSecond", c.MaxBytesPerSecond, 0),
	)
}
