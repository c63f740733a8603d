package kafkaclient

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Encode turns JSON into a key or a value with a schema.
type Encode func(text []byte) ([]byte, error)

// DecodedFields are a key and a value that have schemas. They are printed beside the bytes, so that a copy stays exact.
type DecodedFields struct {
	KeyJSON     json.RawMessage `json:"key_json,omitempty"`
	KeySchema   any             `json:"key_schema,omitempty"`
	ValueJSON   json.RawMessage `json:"value_json,omitempty"`
	ValueSchema any             `json:"value_schema,omitempty"`
}

// encode applies the schemas. A null key and a tombstone stay null.
func (in *Input) encode(r *kgo.Record) (err error) {
	if in.EncodeKey != nil && r.Key != nil {
		r.Key, err = encodeKey(in.EncodeKey, r.Key)
		if err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	if in.EncodeValue != nil && r.Value != nil {
		r.Value, err = in.EncodeValue(r.Value)
		if err != nil {
			return fmt.Errorf("value: %w", err)
		}
	}
	return nil
}

// encodeKey takes a key that does not fit as JSON for a string, so that --key ada needs no quotes.
func encodeKey(encode Encode, key []byte) ([]byte, error) {
	encoded, err := encode(key)
	if err == nil {
		return encoded, nil
	}
	quoted, _ := json.Marshal(string(key)) // a string has no error
	if encoded, again := encode(quoted); again == nil {
		return encoded, nil
	}
	return nil, err
}

// textFor returns the JSON of a line that a schema encodes: what consume decoded, or else the field as it is written.
func textFor(decoded, field json.RawMessage) []byte {
	switch {
	case decoded != nil:
		return decoded
	case string(field) == "null":
		return nil
	}
	return field
}
