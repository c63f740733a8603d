// Package console has the requests and responses of the routes under /ui/api/. Only the web UI of the same node calls
// them, so they may change with any release.
package console

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// The bounds of a RecordsRequest.
const (
	// MaxPartitions is the most partitions that are merged into one page.
	MaxPartitions = 1000
	// MaxRecords is the most records in a page.
	MaxRecords = 500
	// MaxFieldBytes bounds Limit times FieldBytes.
	MaxFieldBytes = 1 << 20
	// WholeFieldBytes bounds a key, a value, and all headers together, where a search or an export needs the whole record.
	WholeFieldBytes = 4 << 20
	// minFieldBytes is the size of a transaction marker's key, which must not be truncated.
	minFieldBytes = 4
	// maxFilterBytes bounds the text of a filter, and the name of its field.
	maxFilterBytes = 1024
)

// RecordsRequest asks for a page of a topic's records, merged by timestamp and in order within each partition.
type RecordsRequest struct {
	Topic string `json:"topic"`
	// Partition selects one partition, or all if it is nil.
	Partition *int32 `json:"partition"`
	// Backward reads from the newest record to the oldest.
	Backward bool `json:"backward"`
	// Offset is the offset at which a forward read starts in each partition.
	Offset int64 `json:"offset"`
	// Since omits the records with an earlier timestamp, and Until omits those with the same or a later timestamp. Both are in Unix ms, and
	// 0 is no bound.
	Since int64 `json:"since"`
	Until int64 `json:"until"`
	// Ranges continues from an earlier page, in place of the start position. Pass that page's Rest or Newer, and its TopicID.
	Ranges  []Range `json:"ranges"`
	TopicID string  `json:"topic_id"`
	// Follow means that Ranges is a page's Newer. Partitions that were added since that page are read from their start, and so is a
	// topic that was created again.
	Follow bool `json:"follow"`
	// Filter is text that a key, value or header must contain, as it is stored or decoded. The case of ASCII letters is ignored. A number
	// also matches its encoding by Kafka's Integer, Long and Double serializers.
	Filter string `json:"filter"`
	// Field makes Filter the whole text of one field: "key", "value", "header.NAME", or a path in their JSON such as "key.id". Any
	// other path is in the value. Without a Filter, the field only has to be there.
	Field string `json:"field"`
	Limit int    `json:"limit"`
	// FieldBytes is the size to which a record's key, its value, and all its headers together are each truncated.
	FieldBytes int `json:"field_bytes"`
	// FirstOfEach limits the page to one record of each partition.
	FirstOfEach bool `json:"-"`
	// Decode is provided by the server if the server knows a registry.
	Decode Decoder `json:"-"`
}

// Decoder sets Decoded in the keys and values that refer to a schema. It truncates each JSON text to fieldBytes.
type Decoder func(records []Record, fieldBytes int)

// Range is the offsets [From, To) of a partition. A To of -1 means the end of the log.
type Range struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
}

// Validate checks that the request names a topic and stays within the limits.
func (r *RecordsRequest) Validate() error {
	switch {
	case r.Topic == "":
		return ops.Errorf(ops.InvalidRequest, "topic: is required")
	case r.Limit < 1 || r.Limit > MaxRecords:
		return ops.Errorf(ops.InvalidRequest, "limit: must be from 1 to %d", MaxRecords)
	case r.FieldBytes < minFieldBytes || r.FieldBytes > MaxFieldBytes/r.Limit:
		return ops.Errorf(ops.InvalidRequest, "field_bytes: must be from %d to %d with this limit", minFieldBytes, MaxFieldBytes/r.Limit)
	case r.Until != 0 && r.Until <= r.Since:
		return ops.Errorf(ops.InvalidRequest, "until: must be after the start of the time range")
	case len(r.Filter) > maxFilterBytes:
		return ops.Errorf(ops.InvalidRequest, "filter: must be at most %d bytes", maxFilterBytes)
	case len(r.Field) > maxFilterBytes:
		return ops.Errorf(ops.InvalidRequest, "field: must be at most %d bytes", maxFilterBytes)
	case len(r.Ranges) > MaxPartitions:
		return ops.Errorf(ops.InvalidRequest, "ranges: must be at most %d", MaxPartitions)
	}
	return nil
}

// RecordsPage is the response to a RecordsRequest.
type RecordsPage struct {
	TopicID string   `json:"topic_id"`
	Records []Record `json:"records"`
	// Rest lists the ranges that remain to be read in the same direction. It is empty at the end.
	Rest []Range `json:"rest"`
	// Newer lists the ranges in which future records will be appended.
	Newer []Range `json:"newer"`
	// Scanned counts the offsets that the page covers, and Left those of Rest.
	Scanned int64 `json:"scanned"`
	Left    int64 `json:"left"`
	// Limited reports that the scan stopped at a limit on its work. Rest may then hold records that sort before the page's
	// last one.
	Limited bool `json:"limited"`
	// PastUntil reports that each partition in Rest has reached records from Until on, so that only late records remain to be found.
	PastUntil bool `json:"past_until,omitzero"`
	// Problem says why the scan could not continue.
	Problem    string     `json:"problem,omitempty"`
	Unsearched Unsearched `json:"unsearched,omitzero"`
}

// Unsearched counts the records that may match a filter but are omitted, because they could not be decoded or are too large.
type Unsearched struct {
	Records int `json:"records"`
	// Reason applies to the first of those records.
	Reason string `json:"reason"`
}

// Add adds the count of another page.
func (u *Unsearched) Add(other Unsearched) {
	u.Records += other.Records
	u.Reason = cmp.Or(u.Reason, other.Reason)
}

// Export is the result of a search, as a file for `cpnode topic produce --input-format json`.
type Export struct {
	// Lines has a JSON object for each record, in offset order within each partition.
	Lines   string `json:"lines"`
	Records int    `json:"records"`
	// Only committed records are exported. Aborted counts the records of aborted transactions, and Pending counts the records whose
	// transactions may still be open.
	Aborted    int        `json:"aborted"`
	Pending    int        `json:"pending"`
	Unsearched Unsearched `json:"unsearched,omitzero"`
	// Undecoded counts the exported records whose lines have the bytes of a key or value with a schema, but not its JSON.
	Undecoded int `json:"undecoded"`
	// Incomplete explains why the export ends before the search does, or is empty.
	Incomplete string `json:"incomplete,omitempty"`
}

// These are the values of Record.Kind. It is empty for an ordinary record.
const (
	KindAborted    = "aborted"    // the record's transaction was aborted
	KindUnstable   = "unstable"   // a transactional record at or above the last stable offset
	KindCommit     = "commit"     // a commit marker
	KindAbort      = "abort"      // an abort marker
	KindUnreadable = "unreadable" // a placeholder for the unreadable offsets up to LastOffset
)

// Record is one record, with its key, value and headers truncated to the request's FieldBytes.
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
	ProducerID  int64    `json:"producer_id,string"` // a string, because a JavaScript number may not hold it
}

// Field holds the first bytes of a key, a value or a header. Size is the full size, or -1 for null.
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
