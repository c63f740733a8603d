package kafkaclient

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// The formats of an [Input].
const (
	FormatLines = "lines" // each line is a value, without its line ending
	FormatJSON  = "json"  // each line is a record as AppendJSON writes it
	FormatRaw   = "raw"   // all of the input is one value
)

// maxRecordBytes bounds a line of the input.
const maxRecordBytes = 64 << 20

var errTooLong = errors.New("is larger than 64 MiB")

// Input says how a stream becomes records.
type Input struct {
	Format       string
	Key          []byte // of records that have none
	KeySeparator string // if not empty, a line is a key, this, and a value
	Headers      []kgo.RecordHeader
	Tombstones   bool // an empty value is null
	Warn         func(string)
	// EncodeKey and EncodeValue are nil without a schema.
	EncodeKey, EncodeValue Encode
	// CheckSchemas, unless nil, may reject a record whose bytes keep the schema ids of its source.
	CheckSchemas func(*kgo.Record, DecodedFields) error
	// Inspect, unless nil, sees each record as it will be written.
	Inspect func(*kgo.Record)

	KeepPartitions bool          // also of keyed records whose lines have another partition count
	TimestampUnit  time.Duration // of the lines of JSON; 0: milliseconds, if that is plausible

	partitions   int         // of the topic that is written
	config       topicConfig // likewise
	placesAll    bool        // the lines' partitions are overridden
	warnedOfTime bool
	keyOrder     keyOrder
}

// each calls fn for every record with the number of its line, until it returns false.
func (in *Input) each(from io.Reader, fn func(line int64, r *kgo.Record) bool) error {
	if in.Format == FormatRaw {
		value, err := io.ReadAll(io.LimitReader(from, maxRecordBytes+1))
		if len(value) > maxRecordBytes {
			return fmt.Errorf("the input %w", errTooLong)
		}
		if err == nil && in.EncodeValue != nil {
			value = textfile.Decode(value)
		}
		r := &kgo.Record{Value: value, Partition: anyPartition}
		if err := cmp.Or(err, in.complete(r)); err != nil {
			return err
		}
		fn(1, r)
		return nil
	}
	lines := bufio.NewScanner(textfile.NewReader(from))
	lines.Buffer(make([]byte, 64<<10), maxRecordBytes)
	lines.Split(new(lineSplitter).split)
	n := int64(1)
	for ; lines.Scan(); n++ {
		if n == 1 && in.Format == FormatLines && bytes.IndexByte(lines.Bytes(), '\r') >= 0 {
			in.Warn("line 1: a carriage return stays in the record, since the input also has line feeds; " +
				`if it ends a line, pipe the input through tr '\r' '\n'`)
		}
		r, err := in.parse(lines.Bytes())
		if err == nil && r != nil {
			err = in.complete(r)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if r != nil && !fn(n, r) {
			return nil
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d: %w", n, errTooLong)
	}
	return lines.Err()
}

// parse returns nil for a line without a record.
func (in *Input) parse(line []byte) (*kgo.Record, error) {
	if in.Format == FormatJSON {
		if len(bytes.TrimSpace(line)) == 0 {
			return nil, nil
		}
		return in.parseJSON(line)
	}
	if in.EncodeValue != nil && !in.Tombstones && len(bytes.TrimSpace(line)) == 0 {
		return nil, nil
	}
	line = append([]byte{}, line...) // the scanner reuses its buffer, and an empty value is not null
	if in.KeySeparator == "" {
		return &kgo.Record{Value: line, Partition: anyPartition}, nil
	}
	key, value, found := bytes.Cut(line, []byte(in.KeySeparator))
	if !found && len(bytes.TrimSpace(line)) == 0 {
		return nil, nil
	}
	if !found {
		return nil, fmt.Errorf("has no key separator %q", in.KeySeparator)
	}
	return &kgo.Record{Key: key, Value: value, Partition: anyPartition}, nil
}

func (in *Input) complete(r *kgo.Record) error {
	if r.Key == nil {
		r.Key = in.Key
	}
	if in.Tombstones && len(r.Value) == 0 {
		r.Value = nil
	}
	r.Headers = append(r.Headers, in.Headers...)
	err := in.encode(r)
	if err == nil && in.Inspect != nil {
		in.Inspect(r)
	}
	return err
}
