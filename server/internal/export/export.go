// Package export converts the records of a search in the web UI to the JSON lines that `cpnode topic produce` reads. The package checks no
// permission.
package export

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/serde"
)

// The limits of one export. docs/web-ui.md and the web UI state these values.
const (
	maxRecords = 10_000
	maxBytes   = 16 << 20
	// searchTime is checked between pages, each of which has its own timeout.
	searchTime = 20 * time.Second
)

// Reader returns a page of records.
type Reader func(context.Context, *console.RecordsRequest) (*console.RecordsPage, error)

// Exporter exports search results. It is safe for concurrent use, and runs one export at a time to bound its memory.
type Exporter struct {
	read Reader
	turn chan struct{}
}

// New returns an Exporter.
func New(read Reader) *Exporter { return &Exporter{read: read, turn: make(chan struct{}, 1)} }

// Export runs a search from the beginning, until the search ends or the export reaches a limit. partitions is the partition count of the
// topic. Export sets the Limit, FieldBytes and Ranges of r.
func (e *Exporter) Export(ctx context.Context, r *console.RecordsRequest, partitions int) (*console.Export, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	default:
		return nil, ops.Errorf(ops.Overloaded, "this node is running another export; try again in a few seconds")
	}
	r.Limit = console.MaxRecords
	r.FieldBytes = console.WholeFieldBytes
	f := &file{topic: r.Topic, partitions: partitions}
	for began := time.Now(); f.Incomplete == ""; {
		page, err := e.read(ctx, r)
		if err != nil {
			return nil, err
		}
		if r.Decode != nil {
			r.Decode(page.Records, r.FieldBytes)
		}
		f.addPage(page)
		// Rest holds the offset ranges that remain to be searched.
		if len(page.Rest) == 0 {
			break
		}
		if f.Incomplete == "" && time.Since(began) > searchTime {
			f.Incomplete = fmt.Sprintf("the search was stopped after %s", searchTime)
			if page.PastUntil {
				f.Incomplete += "; it had passed the time range, so only records that were written late can be missing"
			}
		}
		r.Ranges = page.Rest
		r.TopicID = page.TopicID
	}
	if r.Backward { // a copy must keep the order of each partition
		slices.Reverse(f.lines)
	}
	f.Records = len(f.lines)
	f.Lines = string(bytes.Join(f.lines, nil))
	return &f.Export, nil
}

// file collects the lines of an export.
type file struct {
	console.Export
	topic      string
	partitions int
	lines      [][]byte
	size       int
}

// addPage adds the records of a page. At the first record that cannot be exported in full, addPage stops and stores the reason in
// Incomplete, so that the file has no gap.
func (f *file) addPage(page *console.RecordsPage) {
	for i := 0; i < len(page.Records) && f.Incomplete == ""; i++ {
		switch r := &page.Records[i]; r.Kind {
		// Transaction markers are skipped. Records that are not committed are only counted, because a copy of them would be committed.
		case console.KindCommit, console.KindAbort:
		case console.KindAborted:
			f.Aborted++
		case console.KindUnstable:
			f.Pending++
		case console.KindUnreadable:
			f.Incomplete = fmt.Sprintf("offset %d of partition %d is unreadable: %s", r.Offset, r.Partition, r.Problem)
		default:
			f.Incomplete = f.add(r)
		}
	}
	if f.Incomplete == "" {
		f.Incomplete = page.Problem
	}
	f.Unsearched.Add(page.Unsearched)
}

// add appends a record as a JSON line. The result is "" on success, and otherwise the reason why the record was not added.
func (f *file) add(r *console.Record) string {
	if len(f.lines) == maxRecords {
		return fmt.Sprintf("an export has at most %d records", maxRecords)
	}
	record, isWhole := recordOf(f.topic, r)
	if !isWhole {
		return fmt.Sprintf("the record at offset %d of partition %d is too large to export", r.Offset, r.Partition)
	}
	var decoded kafkaclient.DecodedFields
	decoded.KeyJSON, decoded.KeySchema = decodedOf(r.Key.Decoded)
	decoded.ValueJSON, decoded.ValueSchema = decodedOf(r.Value.Decoded)
	line := kafkaclient.AppendJSON(nil, record, f.partitions, decoded)
	if f.size+len(line) > maxBytes {
		return fmt.Sprintf("an export has at most %d MiB", maxBytes>>20)
	}
	f.size += len(line)
	f.lines = append(f.lines, line)
	lacksKey := r.Key.Decoded != nil && decoded.KeyJSON == nil
	lacksValue := r.Value.Decoded != nil && decoded.ValueJSON == nil
	if lacksKey || lacksValue {
		f.Undecoded++
	}
	return ""
}

// recordOf converts a record of a page to a kgo.Record. isWhole reports whether the page has all bytes of the record, because a page
// truncates large fields and long lists of headers.
func recordOf(topic string, r *console.Record) (_ *kgo.Record, isWhole bool) {
	isWhole = int64(len(r.Headers)) == r.HeaderCount
	content := func(f console.Field) []byte {
		isWhole = isWhole && int64(len(f.Bytes)) >= f.Size
		if f.Size == 0 { // empty, and not null
			return []byte{}
		}
		if f.Size < 0 {
			return nil
		}
		return f.Bytes
	}
	record := &kgo.Record{
		Topic: topic, Partition: r.Partition, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp),
		Key: content(r.Key), Value: content(r.Value),
	}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(content(h.Key)), Value: content(h.Value)})
	}
	return record, isWhole
}

// decodedOf returns the JSON and the schema of a key or value, or nil for both if the field was not completely decoded.
func decodedOf(d *console.Decoded) (text []byte, schema any) {
	if d == nil || d.Problem != "" || int64(len(d.JSON.Bytes)) < d.JSON.Size {
		return nil, nil
	}
	return d.JSON.Bytes, serde.Schema{ID: d.ID, Type: format.Type(d.Type), Subject: d.Subject, Version: d.Version}
}
