package kafkaclient

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inputRecord is a jsonRecord as people and other tools write it: a key or value may be any JSON, and the headers an
// object.
type inputRecord struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	Timestamp *int64 `json:"timestamp"`
	inputPair
	Headers json.RawMessage `json:"headers"`
	DecodedFields
	PartitionCount *int32 `json:"partition_count"`
}

type inputPair struct {
	Key           json.RawMessage `json:"key"`
	KeyEncoding   string          `json:"key_encoding"`
	Value         json.RawMessage `json:"value"`
	ValueEncoding string          `json:"value_encoding"`
}

// parseJSON takes the key, value, headers, partition and timestamp of a line. It is strict, so that a line of other
// JSON does not become a tombstone.
func (in *Input) parseJSON(line []byte) (r *kgo.Record, err error) {
	var j inputRecord
	switch err := decodeStrictly(line, &j); {
	case err != nil:
		return nil, fmt.Errorf(`%w; expected {"key": "...", "value": "...", "headers": [{"key": "...", "value": "..."}]} `+
			"on one line; --input-format lines writes each line as it is", err)
	case j.Value == nil:
		return nil, errors.New(`has no "value"; a tombstone's value is null`)
	case !utf8.Valid(line):
		return nil, errors.New("is not UTF-8")
	case j.Partition != nil && *j.Partition < anyPartition:
		return nil, errors.New("partition: must be >= 0, or -1 to choose by key")
	}
	sourcePartitions, err := j.sourcePartitions()
	if err != nil {
		return nil, err
	}
	r = &kgo.Record{Partition: anyPartition}
	if j.Partition != nil {
		r.Partition = *j.Partition
	}
	if j.Timestamp != nil && *j.Timestamp >= 0 {
		if r.Timestamp, err = in.timeOf(*j.Timestamp, j.Topic != "" && j.Offset != nil); err != nil {
			return nil, err
		}
	}
	if r.Headers, err = parseHeaders(j.Headers); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	r.Key, r.Value, err = j.bytes()
	if in.EncodeKey != nil {
		r.Key = textFor(j.KeyJSON, j.Key)
	}
	if in.EncodeValue != nil {
		r.Value = textFor(j.ValueJSON, j.Value)
	}
	if r.Key != nil && in.repartitions(sourcePartitions) {
		r.Partition = anyPartition
	}
	if err != nil {
		return nil, err
	}
	return r, in.checkCopy(r, &j)
}

// repartitions reports whether the keys of a topic with so many partitions belong elsewhere in this one. Left in their
// partitions, they would lie apart from the records that producers write later.
func (in *Input) repartitions(sourcePartitions int) bool {
	return !in.KeepPartitions && sourcePartitions > 0 && sourcePartitions != in.partitions
}

func decodeStrictly(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	switch wrong, mistyped := errors.AsType[*json.UnmarshalTypeError](err); {
	case mistyped && wrong.Field != "":
		return fmt.Errorf("%s: must be of type %s, not %s", wrong.Field, wrong.Type, wrong.Value)
	case mistyped:
		return fmt.Errorf("unexpected JSON %s", wrong.Value)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the JSON does not end on this line; jq -c prints an object per line")
	case err == nil && len(bytes.TrimSpace(data[d.InputOffset():])) > 0:
		return errors.New("has text after the object")
	}
	return err
}

func parseHeaders(raw json.RawMessage) (headers []kgo.RecordHeader, err error) {
	var pairs []inputPair
	if bytes.HasPrefix(raw, []byte("{")) {
		pairs, err = membersOf(raw)
	} else if raw != nil {
		err = decodeStrictly(raw, &pairs)
	}
	if err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		key, value, err := pair.bytes()
		if err != nil {
			return nil, err
		}
		headers = append(headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return headers, nil
}

// membersOf keeps the order of an object's members, and those of one name, which a map would lose.
func membersOf(object json.RawMessage) (pairs []inputPair, _ error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, err
		}
		var pair inputPair
		pair.Key, err = json.Marshal(name)
		if err := errors.Join(err, d.Decode(&pair.Value)); err != nil {
			return nil, err
		}
		pairs = append(pairs, pair)
	}
	return pairs, nil
}

func (p *inputPair) bytes() (key, value []byte, err error) {
	if key, err = decode(p.Key, p.KeyEncoding); err != nil {
		return nil, nil, fmt.Errorf("key: %w", err)
	}
	if value, err = decode(p.Value, p.ValueEncoding); err != nil {
		return nil, nil, fmt.Errorf("value: %w", err)
	}
	return key, value, nil
}

// decode returns the content of a string, and any other JSON as it is written.
func decode(raw json.RawMessage, encoding string) ([]byte, error) {
	switch {
	case raw == nil || string(raw) == "null":
		return nil, nil
	case encoding != "" && encoding != inBase64:
		return nil, fmt.Errorf("the encoding %q is not base64", encoding)
	case raw[0] != '"' && encoding == inBase64:
		return nil, errors.New("must be a string, since its encoding is base64")
	case raw[0] != '"':
		return raw, nil
	}
	var text string
	if err := json.Unmarshal(raw, &text); err != nil {
		return nil, err
	}
	if encoding == inBase64 {
		return base64.StdEncoding.DecodeString(text)
	}
	return []byte(text), nil
}
