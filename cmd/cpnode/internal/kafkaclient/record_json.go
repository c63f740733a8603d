package kafkaclient

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as consume prints it and produce reads it. Bytes that are not UTF-8 are in base64, and a
// field beside them says so.
type jsonRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp *int64 `json:"timestamp"`
	jsonPair
	Headers []jsonPair `json:"headers"`
}

type jsonPair struct {
	Key           *string `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

const inBase64 = "base64"

func pairOf(key, value []byte) (p jsonPair) {
	p.Key, p.KeyEncoding = encode(key)
	p.Value, p.ValueEncoding = encode(value)
	return p
}

func encode(data []byte) (text *string, encoding string) {
	switch {
	case data == nil:
		return nil, ""
	case utf8.Valid(data):
		return new(string(data)), ""
	}
	return new(base64.StdEncoding.EncodeToString(data)), inBase64
}

func (p *jsonPair) bytes() (key, value []byte, err error) {
	if key, err = decode(p.Key, p.KeyEncoding); err != nil {
		return nil, nil, fmt.Errorf("key: %w", err)
	}
	if value, err = decode(p.Value, p.ValueEncoding); err != nil {
		return nil, nil, fmt.Errorf("value: %w", err)
	}
	return key, value, nil
}

func decode(text *string, encoding string) ([]byte, error) {
	switch {
	case text == nil:
		return nil, nil
	case encoding == "":
		return []byte(*text), nil
	case encoding == inBase64:
		return base64.StdEncoding.DecodeString(*text)
	}
	return nil, fmt.Errorf("the encoding %q is not base64", encoding)
}

// AppendJSON appends a record as one line.
func AppendJSON(line []byte, r *kgo.Record) []byte {
	j := jsonRecord{r.Topic, r.Partition, r.Offset, new(r.Timestamp.UnixMilli()), pairOf(r.Key, r.Value), make([]jsonPair, len(r.Headers))}
	for i, h := range r.Headers {
		j.Headers[i] = pairOf([]byte(h.Key), h.Value)
	}
	out := bytes.NewBuffer(line)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	_ = e.Encode(j) // strings and numbers, into memory
	return out.Bytes()
}

// parseJSON takes the key, value, headers and timestamp of such a line. It is strict, so that a line of other JSON
// does not become a tombstone.
func parseJSON(line []byte) (r *kgo.Record, err error) {
	const shape = `expected {"key": "...", "value": "...", "headers": [{"key": "...", "value": "..."}]}`
	var j jsonRecord
	var has struct{ Value json.RawMessage }
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := json.Unmarshal(line, &has); err != nil {
		return nil, fmt.Errorf("%w; %s", err, shape)
	}
	switch err := d.Decode(&j); {
	case err != nil:
		return nil, fmt.Errorf("%w; %s", err, shape)
	case has.Value == nil:
		return nil, errors.New(`has no "value"; that of a tombstone is null`)
	case !utf8.Valid(line):
		return nil, errors.New("is not UTF-8")
	}
	r = &kgo.Record{}
	if j.Timestamp != nil && *j.Timestamp >= 0 {
		r.Timestamp = time.UnixMilli(*j.Timestamp)
	}
	for _, h := range j.Headers {
		key, value, err := h.bytes()
		if err != nil {
			return nil, fmt.Errorf("header %w", err)
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	r.Key, r.Value, err = j.bytes()
	return r, err
}
