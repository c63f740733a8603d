package format_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format"
)

func allocatedDuring(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestRecordsThatGrowExceedTheBudget(t *testing.T) {
	const items = 50_000
	long := strings.Repeat("n", 480)
	avroList := append(binary.AppendVarint(nil, items), make([]byte, items+1)...)
	messages := bytes.Repeat([]byte{0x0a, 0}, items)
	var properties []string
	for i := range 1000 {
		properties = append(properties, fmt.Sprintf(`"p%d": {"type": "integer"}`, i))
	}
	for name, c := range map[string]struct {
		typ     format.Type
		schema  string
		record  []byte
		decodes bool
	}{
		"Avro's symbols": {format.Avro, `{"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["` + long + long + `"]}}`,
			avroList, false},
		"Avro's names in a union": {format.Avro, `{"type": "array", "items": [{"type": "record", "name": "R", "fields": [
			{"name": "` + long + `", "type": "null"}]}, "int"]}`, avroList, false},
		"Protobuf's default symbols": {format.Protobuf, `syntax = "proto3"; message R { repeated M m = 1; } message M { E e = 1; }
			enum E { ` + long + ` = 0; }`, messages, false},
		"Protobuf's extensions": {format.Protobuf, `syntax = "proto2"; message R { repeated R r = 1; extensions 2; }
			extend R { optional int32 ` + long + ` = 2; }`, bytes.Repeat([]byte{0x0a, 2, 0x10, 1}, items), false},
		"JSON's absent properties": {format.JSON, `{"type": "array", "items": {"type": "object", "properties": {` +
			strings.Join(properties, ",") + `}}}`, []byte("[" + strings.Repeat("{},", items) + "{}]"), true},
	} {
		s := mustParse(t, c.typ, c.schema)
		reader, err := s.Reader(nil, first(t, s))
		require.NoError(t, err, name)
		require.Less(t, allocatedDuring(func() {
			_, err = reader.Read(c.record, &datum.Arena{})
			require.Error(t, err, name)
			_, err = reader.Read(c.record, &datum.Arena{Budget: datum.Budget{Steps: 1000, Bytes: 1000}})
			require.ErrorIs(t, err, datum.ErrBudget, name)
			_, err = s.Decode(c.record, first(t, s))
			require.Equal(t, c.decodes, err == nil, name)
		}), uint64(256<<20), name)
	}
}

func TestEachRecordHasTheWholeBudget(t *testing.T) {
	s := mustParse(t, format.JSON, `{"type": "array", "items": {"type": "string"}}`)
	record := []byte("[" + strings.Repeat(`"`+strings.Repeat("x", 1000)+`",`, 8000) + `"last"]`)
	reader, err := s.Reader(record, nil)
	require.NoError(t, err)
	var arena datum.Arena
	for arena.Spent.Bytes <= datum.MaxBudget.Bytes {
		v, err := reader.Read(record, &arena)
		require.NoError(t, err)
		require.Equal(t, "last", string(v.Items[8000].Bytes))
	}
}
