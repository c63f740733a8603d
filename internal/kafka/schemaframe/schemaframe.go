// Package schemaframe takes apart the keys and values that Confluent's serializers write. Package serde describes the format.
package schemaframe

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/schemaid"
)

// Frame is a key or a value that names its schema, by either an id or a GUID.
type Frame struct {
	ID   int
	GUID string

	inHeader bool
	rest     []byte // follows the id or the GUID
	data     []byte
}

var wire sr.ConfluentHeader

// OfKey returns the frame of a record's key, if that has one.
func OfKey(key []byte, headers []kgo.RecordHeader) (Frame, bool) {
	return of(key, headers, schemaid.KeyHeader)
}

// OfValue returns the frame of a record's value, if that has one.
func OfValue(value []byte, headers []kgo.RecordHeader) (Frame, bool) {
	return of(value, headers, schemaid.ValueHeader)
}

func of(data []byte, headers []kgo.RecordHeader, header string) (f Frame, ok bool) {
	f.data = data
	var err error
	for _, h := range slices.Backward(headers) {
		if data != nil && h.Key == header {
			f.inHeader = true
			f.ID, f.GUID, f.rest, err = wire.DecodeIDOrGUID(h.Value)
			return f, err == nil
		}
	}
	f.ID, f.rest, err = wire.DecodeID(data)
	return f, err == nil && f.ID > 0 // no schema has the id 0, and small integers begin with it
}

// maxIndexes is the deepest that a schema can nest a message.
const maxIndexes = 200

// Record returns the encoded record, which is the end of the key or the value. For Protobuf it also returns the position of the message.
func (f *Frame) Record(isProtobuf bool) (record []byte, message []int, err error) {
	record = f.rest
	if isProtobuf {
		message, record, err = wire.DecodeIndex(f.rest, maxIndexes)
		if err != nil {
			return nil, nil, errors.New("the record does not specify its message type")
		}
	}
	if f.inHeader {
		record = f.data
	}
	return record, message, nil
}

// IsInHeader reports whether a header names the schema. Unlike a prefix, a header cannot be a part of other data by chance.
func (f *Frame) IsInHeader() bool { return f.inHeader }
