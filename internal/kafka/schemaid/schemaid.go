// Package schemaid is the interface between a broker, which validates the schema ids of records, and its schema registry.
//
// A frame is the beginning of a key or a value, or the value of the header that has its id. It is a magic byte, then an id or a GUID,
// and for Protobuf the position of a message. Any bytes may follow.
package schemaid

import (
	"context"
	"encoding/binary"
	"fmt"
	"uuid"
)

// The headers that can name the schema of a record's key and value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// Rule says which subject the schemas of a topic's keys or values must have.
type Rule struct {
	Topic    string
	Part     string // "key" or "value"
	Strategy string // one of package topicconfig
}

// Registry tells whether frames name schemas that a rule allows. Its methods are safe for concurrent use.
type Registry interface {
	// Known looks only at what is in memory, and does not wait. It returns how many bytes of the frame make it valid, so that all frames
	// which begin with those are valid too. It returns 0 if the frame is invalid, or if that takes Sync and Verify to tell.
	Known(rule Rule, frame []byte) (length int)
	// Sync waits for every schema that any broker has registered before the call.
	Sync(ctx context.Context) error
	// Verify gives the verdict as of the last Sync, after which Known has a valid frame. An error means that the registry cannot tell.
	Verify(ctx context.Context, rule Rule, frame []byte) (valid bool, err error)
}

// ID names a schema by its GUID, or else by its number.
type ID struct {
	Number int32
	GUID   string
}

// String returns "id 7", or the like for a GUID.
func (id ID) String() string {
	if id.GUID != "" {
		return "GUID " + id.GUID
	}
	return fmt.Sprint("id ", id.Number)
}

// The magic bytes, and the lengths of the frames that begin with them, up to the position of a message.
const (
	numberMagic  = 0
	numberLength = 5
	guidMagic    = 1
	guidLength   = 17
)

// HasID reports whether a frame begins with an id. Serializers write a GUID only into a header.
func HasID(frame []byte, inHeader bool) bool {
	if inHeader && len(frame) >= guidLength && frame[0] == guidMagic {
		return true
	}
	return len(frame) >= numberLength && frame[0] == numberMagic
}

// Cut returns the id of a frame for which HasID is true, and the bytes after it.
func Cut(frame []byte) (id ID, rest []byte) {
	if frame[0] == numberMagic {
		return ID{Number: int32(binary.BigEndian.Uint32(frame[1:]))}, frame[numberLength:]
	}
	return ID{GUID: uuid.UUID(frame[1:guidLength]).String()}, frame[guidLength:]
}
