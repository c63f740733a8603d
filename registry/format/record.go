package format

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// MaxRecordBytes limits the size of one record, both encoded and as JSON. With MaxNesting and a limit on the number of fields and
// items, it bounds the memory and the time of Decode and Encode, whatever counts and lengths the record declares.
const MaxRecordBytes = limit.RecordBytes

// Decode returns a record as JSON on one line. message is the position of a Protobuf message in the schema, and in the
// messages around it; other formats ignore it. A record of JSON Schema is not validated.
//
// Avro's JSON differs from the specification's in that it is easier to read. A union names its branch only if more than
// one is not null. Timestamps, dates and decimals are strings such as "2026-01-31T08:00:00Z" and "19.90".
func (s *Schema) Decode(record []byte, message []int) (text []byte, err error) {
	switch {
	case len(record) > MaxRecordBytes:
		return nil, limit.ErrRecordBytes
	case s.typ == Avro:
		return s.avro.Decode(record)
	case s.typ == Protobuf:
		return s.protobuf.Decode(record, message)
	}
	return s.json.Decode(record)
}

// Reader returns a reader of typed values, from which cpnode writes tables. sample is a record, and message is as for Decode.
func (s *Schema) Reader(sample []byte, message []int) (datum.Reader, error) {
	switch s.typ {
	case Avro:
		return s.avro.Reader(), nil
	case Protobuf:
		return s.protobuf.Reader(sample, message)
	}
	return s.json.Reader(), nil
}

// Encode is the reverse of Decode. It also takes Avro's own JSON encoding and fills in defaults.
// It rejects a record that does not fit the schema, and names the field.
func (s *Schema) Encode(text []byte, message []int) (record []byte, err error) {
	switch {
	case len(text) > MaxRecordBytes:
		return nil, limit.ErrRecordBytes
	case s.typ == Avro:
		return s.avro.Encode(text)
	case s.typ == Protobuf:
		return s.protobuf.Encode(text, message)
	}
	return s.json.Encode(text)
}

// Message returns the position of the Protobuf message with this name, with or without its package.
// The empty name stands for the first message, and is the only one that other formats take.
func (s *Schema) Message(name string) ([]int, error) {
	switch {
	case s.typ == Protobuf:
		return s.protobuf.Message(name)
	case name != "":
		return nil, fmt.Errorf("only Protobuf has messages, and the schema's type is %s", s.typ)
	}
	return nil, nil
}

// RecordNames returns a function that gives the name by which Confluent's RecordNameStrategy finds the subject of a record. That is the
// full name of an Avro type or of a Protobuf message, or the title of a JSON Schema. message is as for Decode. The result is empty if
// there is no such name, and has two if clients disagree on the position. The function does not keep the schema in memory.
func (s *Schema) RecordNames() func(message []int) []string {
	var name string
	switch s.typ {
	case Protobuf:
		return s.protobuf.RecordNames()
	case Avro:
		name = strings.Clone(s.avro.FullName())
	default:
		name = strings.Clone(s.json.Title())
	}
	return func([]int) []string {
		if name == "" {
			return nil
		}
		return []string{name}
	}
}
