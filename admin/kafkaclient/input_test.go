package kafkaclient

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// records reads a byte at a time, and describes each record, warning and error.
func records(in Input, text string) (got []string) {
	in.Warn = func(string) { got = append(got, "warning") }
	err := in.each(iotest.OneByteReader(strings.NewReader(text)), func(line int64, r *kgo.Record) bool {
		record := fmt.Sprintf("%d: %s=%s", line, r.Key, r.Value)
		if r.Value == nil {
			record += "<null>"
		}
		if r.Partition != anyPartition {
			record += fmt.Sprint(" in ", r.Partition)
		}
		for _, h := range r.Headers {
			record += fmt.Sprintf(" %s:%s", h.Key, h.Value)
		}
		got = append(got, record)
		return true
	})
	if err != nil {
		got = append(got, err.Error())
	}
	return got
}

func TestLines(t *testing.T) {
	for text, want := range map[string][]string{
		"a:1\nb:2\n\n":            {"1: a=1", "2: b=2"},
		"a:1\r\n \r\nb:2\r\n":     {"1: a=1", "3: b=2"},
		"\ufeffa:1\rb:2\r\rc:3":   {"1: a=1", "2: b=2", "4: c=3"},
		"\xff\xfea\x00:\x001\x00": {"1: a=1"},
		"a:1\rb:2\r":              {"1: a=1", "2: b=2"},
		"a:1\rb:2\n":              {"warning", "1: a=1\rb:2"},
		"a:1\nb:2\r3":             {"1: a=1", "2: b=2\r3"},
		"a:1\nb\n":                {"1: a=1", `line 2: has no key separator ":"`},
	} {
		require.Equal(t, want, records(Input{Format: FormatLines, KeySeparator: ":"}, text), "%q", text)
	}
	require.Equal(t, []string{"1: =a", "2: =", "3: =b"}, records(Input{Format: FormatLines}, "a\r\rb\r"))
}

func TestKeysOfAnotherPartitionCount(t *testing.T) {
	const lines = `{"key": "k", "value": "a", "partition": 1, "key_schema": {"partition_count": 3}}
{"key": null, "value": "b", "partition": 1, "key_schema": {"partition_count": 3}}
{"key": "k", "value": "c", "partition": 1}`
	kept := []string{"1: k=a in 1", "2: =b in 1", "3: k=c in 1"}
	require.Equal(t, kept, records(Input{Format: FormatJSON, partitions: 3}, lines))
	require.Equal(t, kept, records(Input{Format: FormatJSON, partitions: 6, KeepPartitions: true}, lines))
	for _, partitions := range []int{2, 6} {
		require.Equal(t, []string{"1: k=a", kept[1], kept[2]}, records(Input{Format: FormatJSON, partitions: partitions}, lines))
	}
}

func TestTimestampUnits(t *testing.T) {
	for _, c := range []struct {
		unit, fields string
		want         int64
		says         string
	}{
		{"", `"timestamp": 1769846400123`, 1769846400123, ""},
		{"", `"timestamp": 1000`, 1000, ""},
		{"", `"timestamp": 1769846400`, 1769846400, "in the year 1970"},
		{"", `"timestamp": 1769846400, "topic": "a", "offset": 0`, 1769846400, "in the year 1970"},
		{"", `"timestamp": 1769846400123456`, 0, "too large"},
		{"", `"timestamp": 1769846400123456789, "topic": "a", "offset": 0`, 0, "too large"},
		{"ms", `"timestamp": 9223372036855`, 0, "too large"},
		{"us", `"timestamp": 1769846400123456789`, 0, "too large"},
		{"ms", `"timestamp": 1769846400`, 1769846400, ""},
		{"s", `"timestamp": 1769846400`, 1769846400000, ""},
		{"s", `"timestamp": 1769846400123`, 0, "too large"},
		{"us", `"timestamp": 1769846400123456`, 1769846400123, ""},
		{"ns", `"timestamp": 1769846400123456789`, 1769846400123, ""},
	} {
		var got int64
		var said string
		in := Input{Format: FormatJSON, TimestampUnit: TimestampUnits[c.unit], Warn: func(text string) { said += text }}
		in.config = topicConfig{"retention.ms": "-1"}
		err := in.each(strings.NewReader(`{"value": "", `+c.fields+"}"), func(_ int64, r *kgo.Record) bool {
			got = r.Timestamp.UnixMilli()
			return true
		})
		if err != nil {
			said += err.Error()
		}
		require.Equal(t, c.want, got, c)
		require.Contains(t, said, c.says, c)
		require.Equal(t, c.says == "", said == "", c)
	}
}

func TestOldRecordOfATopicWithUnknownRetention(t *testing.T) {
	const line = `{"value": "v", "timestamp": 1700000000000}` + "\n"
	require.Equal(t, []string{"warning", "1: =v", "2: =v"}, records(Input{Format: FormatJSON}, line+line))
}

func TestJSONLines(t *testing.T) {
	for text, want := range map[string]string{
		`{"key": "k", "value": "v\n", "partition": 0}`:                   "1: k=v\n in 0",
		`{"key": 7, "value": {"id": 12345678901234567890, "a": [1]}}`:    `1: 7={"id": 12345678901234567890, "a": [1]}`,
		`{"value": false, "partition": null, "headers": null}`:           "1: =false",
		`{"value": null, "partition": -1}`:                               "1: =<null>",
		`{"value": "", "headers": {"z": "1", "a": 2, "z": "3"}}`:         "1: = z:1 a:2 z:3",
		`{"value": "aGk=", "value_encoding": "base64"}`:                  "1: =hi",
		`{"value": "", "headers": [{"key": "h", "value": {"a": true}}]}`: `1: = h:{"a": true}`,
		"{\"value\": 1}\r{\"value\": 2}\r":                               "1: =1|2: =2",
	} {
		require.Equal(t, want, strings.Join(records(Input{Format: FormatJSON}, text), "|"), text)
	}
	for text, says := range map[string]string{
		`{"value": {}, "value_encoding": "base64"}`: "value: must be a string",
		`{"value": "", "partition": -2}`:            "partition: must be >= 0",
		`{"value": "", "partition": "1"}`:           "partition: must be of type int32, not string",
		`{"value": "", "headers": [{"name": "h"}]}`: `headers: json: unknown field "name"`,
		`{"value": 1} {"value": 2}`:                 "has text after the object",
		`[{"value": 1}]`:                            "unexpected JSON array",
		"{\n}":                                      "does not end on this line",
		`null`:                                      `has no "value"`,
	} {
		require.Regexp(t, "^line 1: .*"+says, strings.Join(records(Input{Format: FormatJSON}, text), "|"), text)
	}
}

func TestPartitionCountOfALine(t *testing.T) {
	for ending, schema := range map[string]any{
		`"headers":[],"partition_count":3}`:                              nil,
		`"key_schema":{"id":7,"partition_count":3},"partition_count":3}`: map[string]int{"id": 7},
	} {
		line := AppendJSON(nil, &kgo.Record{Key: []byte("k"), Value: []byte("v"), Partition: 1}, 3, DecodedFields{KeySchema: schema})
		require.Contains(t, string(line), ending)

		var read inputRecord
		require.NoError(t, decodeStrictly(line, &read))
		count, err := read.sourcePartitions()
		require.NoError(t, err)
		require.Equal(t, 3, count)
		want, _ := json.Marshal(schema)
		left, _ := json.Marshal(read.KeySchema)
		require.Equal(t, want, left)
	}
	for _, wrong := range []string{`"key_schema": {"partition_count": "3"}`, `"partition_count": 0`} {
		require.Contains(t, records(Input{Format: FormatJSON}, `{"value": "v", `+wrong+"}")[0], "whole number")
	}
}
