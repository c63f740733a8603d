// Package console has the requests and responses of the routes under /ui/api/. Only the web UI of the same node calls
// them, so they may change with any release.
package console

import (
	"github.com/cpnode/cpnode/ops"
)

// The bounds of a RecordsRequest.
const (
	// MaxPartitions are merged into one page.
	MaxPartitions = 1000
	// MaxRecords are in a page.
	MaxRecords = 500
	// MaxFieldBytes bounds Limit times FieldBytes.
	MaxFieldBytes = 1 << 20
	// minFieldBytes leaves the key of a transaction marker whole.
	minFieldBytes = 4
	// MaxFilterBytes bounds the text of a filter.
	MaxFilterBytes = 1024
)

// RecordsRequest asks for a page of a topic's records, merged by timestamp and in order within each partition.
type RecordsRequest struct {
	Topic string `json:"topic"`
	// Partition is nil for all.
	Partition *int32 `json:"partition"`
	// Backward reads from the newest record to the oldest.
	Backward bool `json:"backward"`
	// Offset is where each partition is read forward from.
	Offset int64 `json:"offset"`
	// Since leaves out records with an earlier timestamp, in Unix ms.
	Since int64 `json:"since"`
	// Ranges replace the start: they are Rest or Newer of an earlier page.
	Ranges []Range `json:"ranges"`
	// Filter is text that a key, value or header must contain, as it is stored or decoded. The case of ASCII letters is ignored.
	Filter string `json:"filter"`
	Limit  int    `json:"limit"`
	// FieldBytes is where a key, a value, and all headers of a record together are cut.
	FieldBytes int `json:"field_bytes"`
	// Decode sets Decoded in the records of a page, for the filter. The server provides it if it knows a registry.
	Decode func(*RecordsPage) `json:"-"`
}

// Range is offsets of a partition from From up to, but without, To. A To of -1 is the end of the log.
type Range struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
}

// Validate bounds the request.
func (r *RecordsRequest) Validate() error {
	switch {
	case r.Topic == "":
		return ops.Errorf(ops.InvalidRequest, "topic: is required")
	case r.Limit < 1 || r.Limit > MaxRecords:
		return ops.Errorf(ops.InvalidRequest, "limit: must be from 1 to %d", MaxRecords)
	case r.FieldBytes < minFieldBytes || r.FieldBytes > MaxFieldBytes/r.Limit:
		return ops.Errorf(ops.InvalidRequest, "field_bytes: must be from %d to %d with this limit", minFieldBytes, MaxFieldBytes/r.Limit)
	case len(r.Filter) > MaxFilterBytes:
		return ops.Errorf(ops.InvalidRequest, "filter: must be at most %d bytes", MaxFilterBytes)
	case len(r.Ranges) > MaxPartitions:
		return ops.Errorf(ops.InvalidRequest, "ranges: must be at most %d", MaxPartitions)
	}
	return nil
}

// RecordsPage is what one request has found.
type RecordsPage struct {
	Records []Record `json:"records"`
	// Rest is what is left to read in the same direction; empty at the end.
	Rest []Range `json:"rest"`
	// Newer is what will be appended to the partitions.
	Newer []Range `json:"newer"`
	// Scanned counts the offsets that the page covers, and Left those of Rest.
	Scanned int64 `json:"scanned"`
	Left    int64 `json:"left"`
	// Limited says that a bound on the work ended the scan. Rest may then hold records that sort before the last one.
	Limited bool `json:"limited"`
	// Problem is why the scan could not go on.
	Problem string `json:"problem,omitempty"`
}

// The kinds of a Record. Most have none.
const (
	KindAborted    = "aborted"    // its transaction was
	KindUnstable   = "unstable"   // it is of a transaction, and not below the last stable offset
	KindCommit     = "commit"     // a marker
	KindAbort      = "abort"      // a marker
	KindUnreadable = "unreadable" // it stands for all offsets up to LastOffset
)

// Record is the beginning of each field of a record.
type Record struct {
	Partition   int32    `json:"partition"`
	Offset      int64    `json:"offset"`
	LastOffset  int64    `json:"last_offset"`
	Timestamp   int64    `json:"timestamp"`
	Kind        string   `json:"kind,omitempty"`
	Problem     string   `json:"problem,omitempty"`
	Key         Field    `json:"key"`
	Value       Field    `json:"value"`
	Headers     []Header `json:"headers,omitempty"`
	HeaderCount int64    `json:"header_count"`
	Codec       string   `json:"codec"`
	ProducerID  int64    `json:"producer_id,string"` // too large for a number of JavaScript
}

// Field is the first bytes of a field. Size is that of the whole, and -1 for null.
type Field struct {
	Bytes []byte `json:"bytes,omitempty"`
	Size  int64  `json:"size"`
	// Decoded is set for a key or a value that names a schema, if the node knows a registry.
	Decoded *Decoded `json:"decoded,omitempty"`
}

// Header is a record header.
type Header struct {
	Key   Field `json:"key"`
	Value Field `json:"value"`
}
