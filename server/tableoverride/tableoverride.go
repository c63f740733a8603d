// Package tableoverride lets the simulator run Iceberg tables on its own object store, and within seconds.
package tableoverride

import (
	"net/http"
	"time"
)

// Values replace what a server derives from its configuration. A zero field replaces nothing.
type Values struct {
	// StoreURL is what engines would put before the path of a table. A store that the caller has opened has no such URL.
	StoreURL string
	// SnapshotRetention replaces the day for which snapshots are kept.
	SnapshotRetention time.Duration
	// WideningFiles replaces the number of files that one pass of a widening examines.
	WideningFiles int
	// RewriteFiles limits the files that one pass of a rewrite replaces, unless RewriteFiles is 0.
	RewriteFiles int
	// GlueTransport carries the requests to AWS Glue, which are then signed with test credentials.
	GlueTransport http.RoundTripper
}

// Setting holds Values. A public configuration embeds it under an unexported alias, as it does hostnet.Setting.
type Setting struct{ values Values }

func (s *Setting) overrides() *Values { return &s.values }

// Config is a pointer to a struct that embeds Setting.
type Config interface{ overrides() *Values }

// Set gives a configuration its values.
func Set(config Config, values Values) { *config.overrides() = values }

// Of returns the values of a configuration.
func Of(config Config) Values { return *config.overrides() }
