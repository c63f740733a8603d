package serde

import (
	"errors"
	"net/url"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/registry/format"
)

const (
	// maxCachedBytes bounds the text of the cached schemas. Parsed, they take some tens of times as much.
	maxCachedBytes = 8 << 20
	// entryBytes is what an entry counts as beside its text.
	entryBytes = 1 << 10
	// retryAfter is how long a failure is remembered. A record that merely begins with a zero byte causes one.
	retryAfter = 30 * time.Second
)

// schemaKey has either an id or a GUID. An id comes with the subject of its record, since each context of a registry has its own ids.
type schemaKey struct {
	id      int
	guid    string
	subject string
}

// entry is a schema, or the reason that there is none.
type entry struct {
	schema *format.Schema
	id     int
	uses   []sr.SubjectVersion
	bytes  int

	err     error
	retryAt time.Time
}

// cache keeps schemas, which never change, until it is full.
type cache struct {
	now func() time.Time

	mu      sync.Mutex
	entries map[schemaKey]*entry
	bytes   int
	outage  *entry // stands for all schemas that are not cached, so that each does not wait for a timeout of its own
}

func (c *cache) get(key schemaKey) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range []*entry{c.entries[key], c.outage} {
		if e != nil && (e.err == nil || c.now().Before(e.retryAt)) {
			return e
		}
	}
	return nil
}

func (c *cache) put(key schemaKey, e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.retryAt = c.now().Add(retryAfter)
	if _, unreachable := errors.AsType[*url.Error](e.err); unreachable || errors.Is(e.err, ErrNoRegistry) {
		c.outage = e
		return
	}
	c.remove(key)
	for victim := range c.entries { // in the map's random order
		if c.bytes+e.bytes+entryBytes <= maxCachedBytes {
			break
		}
		c.remove(victim)
	}
	if c.entries == nil {
		c.entries = map[schemaKey]*entry{}
	}
	c.entries[key] = e
	c.bytes += e.bytes + entryBytes
}

func (c *cache) remove(key schemaKey) {
	if e := c.entries[key]; e != nil {
		c.bytes -= e.bytes + entryBytes
		delete(c.entries, key)
	}
}
