package gather

import (
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
)

// Config is inline.gather.* of the configuration: what lies inline is gathered when it is Bytes, or MaxAge old.
type Config struct {
	Bytes  int64
	MaxAge time.Duration
}

// DefaultConfig is what docs/configuration.md says.
func DefaultConfig() Config {
	return Config{Bytes: rewrite.RowBytes, MaxAge: time.Minute}
}
