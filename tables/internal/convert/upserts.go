package convert

import (
	"context"
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

// MaxKeys limits the rows of an upsert table, because each round reads the key hashes of all rows.
const MaxKeys = 50_000_000

// ErrTooManyKeys ends a round that would take an upsert table beyond its limit.
var ErrTooManyKeys = errors.New("an upsert table has a limit")

// maxRoundSteps limits the decoding work of a round. The limit ends a round whose records expand greatly before they reach the size limit.
const maxRoundSteps = 100_000_000

// keyHash identifies a key. With 96 bits, a full table that gets a million records a day has a collision once in 10^12 years.
type keyHash [12]byte

// upserts is the sink of an upsert table. The sink keeps a round's records in memory, because only the last record of each key is written.
// The methods identify a record by its index in rows and changes.
type upserts struct {
	*Job
	*decoders
	*shapes
	buffer
	changes []change // one for each row of the buffer
	// newest maps each key's hash to the key's newest record. For a decoded key the map also has the hash of the raw bytes, which is the
	// hash in the stored row if the schema was unknown when the row was written.
	newest map[keyHash]int32
	moved  map[keyHash]bool // the keys with records in several partitions
	// truncation is the table's newest truncate event, and truncates means that the event is in this round.
	truncation *iceberg.Moment
	truncates  bool
	keyless    int64
	sources    sources
	// hasNumericKeys means that an undecoded key looks like the output of Kafka's LongSerializer.
	hasNumericKeys bool
	// isLookingBack means that the records now being added are already in the table (see round.lookBack).
	isLookingBack bool

	envelopes map[datum.Reader]*envelope
	keyForms  keyForms
	arena     datum.Arena
}

// change is what a record does to the row of its key.
type change struct {
	event
	hash         keyHash
	isKeyDecoded bool
	keyForm      *keyForm // nil if the key reveals nothing about a database's primary key
	isPlainJSON  bool     // the value is plain JSON
	earlier      int32    // the key's previous record in this round, or -1
	oldest       int32    // the key's record with the earliest timestamp so far
	// isRepeated means that an earlier round has already applied the record. The record can only replace the row that the earlier round
	// wrote for the record.
	isRepeated bool
	// isStale means that the table has a newer row from another partition, or no longer has the row of a repeated record.
	isStale bool
	// isWritten is set once the row is in a file.
	isWritten bool
}

func newUpserts(job *Job, d *decoders, s *shapes) *upserts {
	return &upserts{
		Job: job, decoders: d, shapes: s, truncation: job.Base.Truncation,
		sources: newSources(&job.Base.Missed),
		newest:  map[keyHash]int32{}, moved: map[keyHash]bool{}, envelopes: map[datum.Reader]*envelope{},
	}
}

func (u *upserts) isFull() bool {
	return u.size >= u.MaxBytes || int64(u.arena.Spent.Bytes) >= u.MaxBytes || u.arena.Spent.Steps >= maxRoundSteps
}

// momentOf returns the moment of record i. A tombstone takes the source position of the key's previous record in the same partition.
func (u *upserts) momentOf(i int32) *iceberg.Moment {
	r := &u.rows[i]
	c := &u.changes[i]
	followsInPartition := c.earlier >= 0 && u.rows[c.earlier].partition == r.partition
	if r.isTombstone && followsInPartition {
		c = &u.changes[c.earlier] // only the delete event before Debezium's tombstone has the position
	}
	return &iceberg.Moment{TimestampMs: r.timestampMs, Position: c.position, Partition: r.partition, Offset: r.offset}
}

// add hashes a record's key, extracts the record's change event, and buffers the record. add returns errFull if the round is full, and
// errAwaitsErasure if the record could inherit a value that a pending erasure must remove. A record that lookBack rereads starts as stale,
// and produces a row only if search finds the row that an earlier round wrote for the record.
func (u *upserts) add(_ context.Context, r row, key, value decoding) error {
	if !u.isLookingBack && u.isFull() {
		return errFull
	}
	c := change{earlier: -1, isKeyDecoded: key.reader != nil, isRepeated: u.isLookingBack, isStale: u.isLookingBack}
	if r.key != nil {
		c.hash, c.keyForm = u.hashOf(r.key, key)
	}
	// Of the already applied records that lookBack rereads, keep a record only if it may supersede a new record from another partition.
	if u.isLookingBack && !u.overtook(&r, c.hash) {
		return nil
	}
	c.event, value = u.unwrap(&r, value)
	inherits := c.hasPlaceholders && !u.isLookingBack
	if inherits && u.followsErasure(&r) {
		return errAwaitsErasure
	}
	c.isPlainJSON = value.reader == observed
	// Record the fields of a plain JSON key only for a Debezium event or a deletion, such as a tombstone from any producer. A change of the
	// fields then counts as a new primary key.
	if c.op != "" && key.reader == nil { // other producers may give the keys of one topic different members
		c.keyForm = u.keyForms.ofJSON(r.key)
	}
	setsNoRow := c.op == opDelete || c.op == opTruncate || r.key == nil
	switch {
	case setsNoRow:
		r.value = nil
		r.headers = nil
		value = decoding{}
	case c.hasNoDocument:
		r.hasNoDocument = true
		value = decoding{}
	}
	readable := r.value
	if c.hasPlaceholders && c.isPlainJSON {
		readable, _ = withoutPlaceholders(r.value)
	}
	u.observe(value, readable)
	r.shape = u.of(key.reader, value.reader)
	u.changes = append(u.changes, c)
	u.buffer.add(r)
	return nil
}

// index links the records from the given index on to their keys, and counts the records without a key. index is called once the records are
// certain to be part of the round.
func (u *upserts) index(from int) {
	for i := int32(from); int(i) < len(u.rows); i++ {
		switch {
		case u.changes[i].op == opTruncate:
		case u.rows[i].key == nil:
			u.keyless++
		default:
			u.link(i)
		}
	}
}

// link makes record i the newest of its key, and chains the record to the key's previous record. link also tracks the key's record with the
// earliest timestamp, and whether the key has records in several partitions.
func (u *upserts) link(i int32) {
	r := &u.rows[i]
	c := &u.changes[i]
	c.oldest = i
	if earlier, isKnown := u.newest[c.hash]; isKnown {
		c.earlier = earlier
		if oldest := u.changes[earlier].oldest; u.rows[oldest].timestampMs <= r.timestampMs {
			c.oldest = oldest
		}
		// A repeated record was reread because another partition has the same key. Either way, orderMovedKeys must sort the key's records.
		if u.rows[earlier].partition != r.partition || c.isRepeated {
			u.moved[c.hash] = true
		}
	}
	u.newest[c.hash] = i
	// A stored row has the hash of the key's raw bytes if the key's schema was unknown when the row was written.
	if c.isKeyDecoded {
		u.newest[hashOfText(r.key)] = i
	}
}

// unwrap returns the change event that a record's value represents, and the decoding of the row within the value, such as the "after" of a
// Debezium envelope. For plain JSON, unwrap sets r.value to the row's text. An undecodable value still replaces the key's row.
func (u *upserts) unwrap(r *row, value decoding) (event, decoding) {
	switch value.reader {
	case nil:
		if r.isTombstone {
			return event{op: opDelete}, value
		}
		return event{}, value
	case plainBytes, plainText:
		return event{}, value
	case observed:
		var e event
		e, r.value = eventOfJSON(r.value)
		return e, value
	}
	u.arena.Reset()
	v, err := u.arena.Read(value.reader, r.value[value.from:])
	wrapper, isKnown := u.envelopes[value.reader]
	if !isKnown {
		wrapper = envelopeOf(value.reader)
		u.envelopes[value.reader] = wrapper
	}
	var e event
	switch {
	case err != nil:
	case !v.Present: // Kafka Connect can write a tombstone as a null payload
		e.op = opDelete
	case wrapper != nil:
		e = wrapper.eventOf(&v)
	default:
		e = eventOfRow(value.reader.Type(), &v)
	}
	if wrapper != nil {
		value.reader = wrapper
	}
	return e, value
}

// hashOf returns the hash of a key and, if the key has a schema, the key's schema name and fields. A decoded key is hashed by value (see
// package rowkey), so that a new schema id does not make it a different key. A key that does not decode completely is hashed as bytes.
func (u *upserts) hashOf(key []byte, d decoding) (keyHash, *keyForm) {
	if d.reader == nil {
		return u.hashOfUndecoded(key), nil
	}
	u.arena.Reset()
	u.arena.Losses = nil
	v, err := u.arena.Read(d.reader, key[d.from:])
	isWhole := err == nil && v.Present && len(u.arena.Losses) == 0
	if !isWhole {
		u.hasNumericKeys = u.hasNumericKeys || schemaframe.LooksLikeLong(key)
		return hashOfText(key), nil
	}
	return hashOfText(u.keyRule().Of(d.reader.Type(), &v)), u.keyForms.of(d.reader.Type(), &v)
}

// hashOfUndecoded returns the hash of a key without a reader. With the JSON format, the key is normalized first, unless the table treats
// keys as raw bytes. hashOfUndecoded also records whether the key looks like the output of Kafka's LongSerializer.
func (u *upserts) hashOfUndecoded(key []byte) keyHash {
	if u.hasRawKeys {
		return hashOfText(key)
	}
	u.hasNumericKeys = u.hasNumericKeys || schemaframe.LooksLikeLong(key)
	if u.format == topicconfig.FormatJSON {
		return hashOfText(u.keyRule().OfPlain(key))
	}
	return hashOfText(key)
}

// keyRule returns how the table compares keys. The rule never changes, because the rows store the hashes.
func (u *upserts) keyRule() rowkey.Rule {
	if u.isStrict {
		return rowkey.ByName
	}
	return rowkey.ByValue
}

func hashOfText(text []byte) keyHash {
	sum := xxh3.Hash128(text).Bytes()
	return keyHash(sum[:])
}

// newestOf returns the round's newest record for the key hash of a stored row, if the round has such a record.
func (u *upserts) newestOf(hash keyHash) (int32, bool) {
	i, isChanged := u.newest[hash]
	if isChanged {
		// hash may be the hash of the key's raw bytes. The entry for the decoded key's hash has the newest record.
		i = u.newest[u.changes[i].hash]
	}
	return i, isChanged
}

// setsRow reports whether record i produces a row. The record must be the newest of its key in the round, must not be a deletion, and must
// not be superseded by a stored row or by a later truncate event.
func (u *upserts) setsRow(i int32) bool {
	c := &u.changes[i]
	newest, hasKey := u.newest[c.hash]
	isNewest := hasKey && newest == i && !c.isStale
	return isNewest && c.op != opDelete && !u.isTruncated(u.momentOf(i))
}

func (u *upserts) isTruncated(m *iceberg.Moment) bool {
	return u.truncation != nil && m.Precedes(u.truncation)
}

// finish deletes the rows that the round's records replace, and writes the new rows.
func (u *upserts) finish(ctx context.Context, result *Result) error {
	for i := range u.rows {
		u.rows[i].shape = u.settle(u.rows[i].shape)
	}
	u.orderMovedKeys()
	result.Keyless = u.keyless
	if u.truncates {
		result.truncation = u.truncation
	}
	// No record has a key, so no row changes.
	if len(u.newest) == 0 && !u.truncates {
		u.recordIncomplete(result, u.Table.Totals.Rows)
		return nil
	}
	files, err := u.findReplaced(ctx)
	if err != nil {
		return err
	}
	keys := u.countKeys(files)
	// A table above the limit may still run a round that does not increase its row count.
	if keys > u.MaxKeys && keys > u.Table.Totals.Rows {
		return fmt.Errorf("%w of %d keys, which the next records exceed: erase rows, or drop the table and enable it without table.mode",
			ErrTooManyKeys, u.MaxKeys)
	}
	if err := u.writeRows(ctx, files, result); err != nil {
		return err
	}
	if err := u.writeDeletes(ctx, files, result); err != nil {
		return err
	}
	u.recordChangedKey(result, keys)
	u.recordDroppedColumns(result, keys)
	u.recordIncomplete(result, keys)
	return nil
}

// countKeys returns the table's row count after the round.
func (u *upserts) countKeys(files []*keyedFile) (keys int64) {
	for _, f := range files {
		keys += f.liveRows()
	}
	for i := range int32(len(u.rows)) {
		if u.setsRow(i) {
			keys++
		}
	}
	return keys
}
