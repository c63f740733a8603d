package store

import (
	"bytes"
	"encoding/base64"
	"errors"
	"uuid"
)

// TopicID is a Kafka topic id, a UUID. The zero UUID is not a topic.
type TopicID [16]byte

// errTopicID is returned for text that is neither a canonical UUID nor Kafka's 22-character base64 form of one.
var errTopicID = errors.New("must be a UUID (8-4-4-4-12 hex digits) or its 22-character base64 form")

// ParseTopicID reads a canonical UUID or Kafka's URL-safe, unpadded base64 form.
func ParseTopicID(s string) (TopicID, error) {
	var id TopicID
	switch len(s) {
	case 22:
		if n, err := base64.RawURLEncoding.Strict().Decode(id[:], []byte(s)); err != nil || n != len(id) {
			return TopicID{}, errTopicID
		}
		return id, nil
	case 36:
		parsed, err := uuid.Parse(s) // of the forms that it accepts, only the canonical one has this length
		if err != nil {
			return TopicID{}, errTopicID
		}
		return TopicID(parsed), nil
	}
	return TopicID{}, errTopicID
}

// IsZero reports whether id is the zero UUID.
func (id TopicID) IsZero() bool { return id == TopicID{} }

// Compare orders ids by their bytes, which is the order of their rows.
func (id TopicID) Compare(other TopicID) int { return bytes.Compare(id[:], other[:]) }

// String returns the canonical UUID text, in lower case.
func (id TopicID) String() string { return uuid.UUID(id).String() }

// AppendText appends the canonical UUID text to b.
func (id TopicID) AppendText(b []byte) ([]byte, error) { return uuid.UUID(id).AppendText(b) }

// MarshalText returns the canonical UUID text.
func (id TopicID) MarshalText() ([]byte, error) { return id.AppendText(nil) }

// UnmarshalText accepts the same forms as ParseTopicID.
func (id *TopicID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseTopicID(string(text))
	return err
}

// UnmarshalBinary reads the 16 bytes of a UUID.
func (id *TopicID) UnmarshalBinary(b []byte) error {
	if len(b) != len(id) {
		return errTopicID
	}
	copy(id[:], b)
	return nil
}
