package connect

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// The limits on one schema's text, and on the cache.
const (
	maxSchemaBytes = 1 << 20
	maxCachedBytes = 4 << 20
	maxCached      = 256
	maxRecent      = 4
)

// Envelopes finds the readers of records that Kafka's JsonConverter wrote with schemas.enable=true. The zero value is ready for use,
// by one goroutine.
type Envelopes struct {
	Rules Rules

	cached      map[string]*cachedSchema
	cachedBytes int
	// recent holds the last schemas used, which are compared with a record's bytes before the record is parsed. The schema makes up most of
	// a record, and a topic uses few schemas at a time.
	recent []*cachedSchema
}

type cachedSchema struct {
	text   []byte
	reader datum.Reader // nil if the text is not a Kafka Connect schema
}

// Reader returns the reader for records with the same schema as this record, or nil if the record is not {"schema":{...},"payload":...}.
// The reader takes whole records, and converts logical types.
func (e *Envelopes) Reader(record []byte) datum.Reader {
	rest, isEnvelope := cutTokens(record, "{", `"schema"`, ":")
	if !isEnvelope || !bytes.HasPrefix(rest, []byte("{")) {
		return nil
	}
	for _, s := range e.recent {
		if _, matches := payloadAfter(rest, s.text); matches {
			return s.reader
		}
	}
	d := newDecoder(rest[:min(len(rest), maxSchemaBytes)])
	text := d.raw()
	d.release()
	if _, hasPayload := payloadAfter(rest, text); !hasPayload {
		return nil
	}
	s := e.schema(text)
	e.recent = slices.Insert(e.recent[:min(len(e.recent), maxRecent-1)], 0, s)
	return s.reader
}

// schema returns the cache entry for a schema's text, and parses the text on a miss. A full cache is emptied first.
func (e *Envelopes) schema(text jsontext.Value) *cachedSchema {
	if s := e.cached[string(text)]; s != nil {
		return s
	}
	if e.cached == nil || len(e.cached) == maxCached || e.cachedBytes+len(text) > maxCachedBytes {
		*e = Envelopes{Rules: e.Rules, cached: map[string]*cachedSchema{}}
	}
	s := &cachedSchema{text: bytes.Clone(text)}
	if root := parseSchema(text); root != nil {
		s.reader = e.Rules.Reader(&envelopeReader{schema: s.text, root: root})
	}
	e.cached[string(text)] = s
	e.cachedBytes += len(text)
	return s
}

// payloadAfter returns the text that follows "payload":, if text begins with the given schema and the payload is the next member.
func payloadAfter(text, schema []byte) (_ []byte, found bool) {
	rest, found := bytes.CutPrefix(text, schema)
	if !found {
		return nil, false
	}
	return cutTokens(rest, ",", `"payload"`, ":")
}

// cutTokens removes the tokens from the start of text, with the white space around them.
func cutTokens(text []byte, tokens ...string) (_ []byte, found bool) {
	const space = " \t\r\n"
	for _, token := range tokens {
		text, found = bytes.CutPrefix(bytes.TrimLeft(text, space), []byte(token))
		if !found {
			return nil, false
		}
	}
	return bytes.TrimLeft(text, space), true
}
