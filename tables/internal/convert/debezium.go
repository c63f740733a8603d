package convert

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strings"
	"unique"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// event is the meaning of a record's value for an upsert table. The zero event sets the row of the record's key.
type event struct {
	op string // Debezium's operation code
	// position is the place of the change in the database's log, or 0.
	position int64
	// hasPlaceholders means that some field has Debezium's placeholder instead of a value.
	hasPlaceholders bool
	// hasNoDocument means that an update contains no row. MongoDB's updates have none unless the connector looks up their documents.
	hasNoDocument bool
	// isDebezium means that the value is a Debezium envelope. source is then the name of the source database table.
	isDebezium bool
	source     string
	// beginsSnapshot marks the first event of a database table in a snapshot.
	beginsSnapshot bool
}

// readSource sets the event's source position and source table name from an envelope's source block. member returns a member of the block
// as text, or "" for an absent member.
func (e *event) readSource(member func(name string) string) {
	const maxSourceBytes = 200
	e.isDebezium = true
	e.position = positionOf(member)
	e.beginsSnapshot = e.op == opRead && strings.HasPrefix(member("snapshot"), "first")
	var names []string
	for _, name := range []string{"name", "db", "keyspace", "shard", "schema", "table", "collection"} {
		if text := member(name); text != "" {
			names = append(names, text)
		}
	}
	source := strings.Join(names, ".")
	// Keep the end of a long name, which has the table, and intern the name to save memory.
	e.source = unique.Make(strings.ToValidUTF8(source[max(len(source)-maxSourceBytes, 0):], "")).Value() // a round keeps all its events
}

// The values of event.op that do not set a row.
const opDelete, opTruncate = "d", "t"

// The other values of event.op that the table distinguishes.
const opUpdate, opRead = "u", "r"

// deletedField is the field with which Debezium marks a deletion in a record whose envelope has been unwrapped.
const deletedField = "__deleted"

func fieldOf(t *datum.Type, name string) int {
	return slices.IndexFunc(t.Fields, func(f datum.Field) bool { return f.Name == name })
}

// envelope is a datum.Reader that returns the "after" row of a Debezium envelope.
type envelope struct {
	whole             datum.Reader
	op, after, source int // field indexes in whole's type
}

// envelopeOf returns an envelope reader for r, or nil if r's type is not a Debezium envelope.
func envelopeOf(r datum.Reader) *envelope {
	t := r.Type()
	e := &envelope{r, fieldOf(t, "op"), fieldOf(t, "after"), fieldOf(t, "source")}
	if t.Kind != datum.Struct || min(e.op, e.after, e.source, fieldOf(t, "before")) < 0 {
		return nil
	}
	return e
}

func (e *envelope) Type() *datum.Type { return e.whole.Type().Fields[e.after].Type }

func (e *envelope) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	v, err := e.whole.Read(record, a)
	if err != nil || !v.Present {
		return datum.Value{}, err
	}
	return v.Items[e.after], nil
}

// eventOf returns the event of v, which is a whole decoded envelope.
func (e *envelope) eventOf(v *datum.Value) event {
	found := event{op: string(v.Items[e.op].Bytes), hasPlaceholders: hasPlaceholders(e.Type(), &v.Items[e.after])}
	found.hasNoDocument = found.op == opUpdate && !v.Items[e.after].Present
	sourceType := e.whole.Type().Fields[e.source].Type
	source := &v.Items[e.source]
	found.readSource(func(name string) string {
		at := fieldOf(sourceType, name)
		isAbsent := at < 0 || !source.Present || !source.Items[at].Present
		if isAbsent {
			return ""
		}
		return datum.TextOf(sourceType.Fields[at].Type, &source.Items[at])
	})
	return found
}

// eventOfRow returns the event of a decoded value that has no envelope. Debezium marks an unwrapped deletion with the field __deleted.
func eventOfRow(t *datum.Type, v *datum.Value) event {
	if at := fieldOf(t, deletedField); at >= 0 && datum.TextOf(t.Fields[at].Type, &v.Items[at]) == "true" {
		return event{op: opDelete}
	}
	return event{hasPlaceholders: hasPlaceholders(t, v)}
}

// eventOfJSON returns the change event that a plain JSON value represents, and the JSON text of the row. The row is the "after" member of a
// Debezium envelope. The row is the whole value if there is no envelope, or if an update has no "after", as with MongoDB.
func eventOfJSON(value []byte) (_ event, row []byte) {
	var whole struct {
		Op      string         `json:"op"`
		Before  jsontext.Value `json:"before"`
		After   jsontext.Value `json:"after"`
		Source  jsontext.Value `json:"source"`
		Deleted jsontext.Value `json:"__deleted"`
	}
	masked := datum.MaskNonFinite(value)
	if err := json.Unmarshal(masked, &whole, lenient); err != nil {
		return event{hasPlaceholders: hasJSONPlaceholders(value)}, value
	}
	if !bytes.Equal(masked, value) { // the row must have the original values
		for _, m := range splitRow(value) {
			if m.name == "after" {
				whole.After = m.value
			}
		}
	}
	hasRows := len(whole.Before)+len(whole.After) > 0
	isEnvelope := whole.Op != "" && whole.Source.Kind() == '{' && hasRows
	switch {
	case string(bytes.Trim(whole.Deleted, `"`)) == "true":
		return event{op: opDelete}, value
	case !isEnvelope:
		return event{hasPlaceholders: hasJSONPlaceholders(value)}, value
	}
	var source map[string]jsontext.Value
	_ = json.Unmarshal(whole.Source, &source, lenient) // the source is known to be a valid object
	e := event{op: whole.Op, hasPlaceholders: hasJSONPlaceholders(whole.After)}
	e.readSource(func(name string) string {
		if source[name].Kind() == 'n' {
			return ""
		}
		return string(bytes.Trim(source[name], `"`))
	})
	hasAfter := len(whole.After) > 0 && whole.After.Kind() != 'n'
	if e.op == opUpdate && !hasAfter {
		e.hasNoDocument = true
		return e, value
	}
	return e, whole.After
}
