package store

import "slices"

// appendTable encodes a payload of the table iceberg_tables.
func appendTable(b []byte, t *Table) []byte {
	b = append(b, t.TopicID[:]...)
	for _, text := range t.texts() {
		b = appendString(b, *text)
	}
	b = appendConfig(b, t.Config)
	b = appendInts(b, t.CreatedAt, t.EnabledAt, t.Version, t.CommittedAt, t.PurgeAt, t.Mark.Version, t.Mark.At)
	b = appendInts(b, t.Totals.Rows, t.Totals.Files, t.Totals.Bytes, t.Totals.Undecoded)
	b = appendUints(b, t.Mark.Index)
	hasLevel13Fields := t.CreatedLevel != 0 || t.Superseded
	hasLevel12Fields := t.Glue != TableGlue{} || hasLevel13Fields
	hasLevel11Fields := t.Missed.Rows > 0 || hasLevel12Fields
	if t.hasLevel10Fields() || hasLevel11Fields {
		b = appendLevel10Fields(b, t)
	}
	if hasLevel11Fields {
		b = appendTableMissed(b, &t.Missed)
	}
	if hasLevel12Fields {
		b = appendTableGlue(b, &t.Glue)
	}
	if hasLevel13Fields {
		b = appendBool(appendInts(b, t.CreatedLevel), t.Superseded)
	}
	return b
}

// topicNameOfTable returns the TopicName in a payload of the table iceberg_tables, without copying it.
func topicNameOfTable(payload []byte) []byte {
	r := rowReader{buf: payload}
	r.bytes(topicKeySize)
	r.bytes(r.uint()) // the table's name
	return r.bytes(r.uint())
}

func appendTableMissed(b []byte, m *TableMissed) []byte {
	b = appendUints(appendInts(b, m.Rows), uint64(len(m.Fields)))
	for _, f := range m.Fields {
		for _, text := range []string{f.Name, f.Cause, f.Text} {
			b = appendString(b, text)
		}
	}
	return b
}

func (r *rowReader) tableMissed() TableMissed {
	m := TableMissed{Rows: r.int()}
	for range r.count() {
		m.Fields = append(m.Fields, TableMissedField{r.string(), r.string(), r.string()})
	}
	return m
}

func appendLevel10Fields(b []byte, t *Table) []byte {
	b = appendString(b, t.Split)
	for _, number := range t.level10Numbers() {
		b = appendInts(b, *number)
	}
	b = appendUints(b, uint64(len(t.Erasures)))
	for _, e := range t.Erasures {
		b = appendTableErasure(b, &e)
	}
	return b
}

func appendTableErasure(b []byte, e *TableErasure) []byte {
	b = appendString(appendInts(b, e.RequestedAt), e.Digests)
	b = appendUints(b, uint64(len(e.Columns)))
	for _, path := range e.Columns {
		b = appendString(b, path)
	}
	return appendInts(appendUints(b, uint64(len(e.Ends))), e.Ends...)
}

func (r *rowReader) level10Fields(t *Table) {
	t.Split = r.string()
	for _, number := range t.level10Numbers() {
		*number = r.int()
	}
	for range r.count() {
		t.Erasures = append(t.Erasures, r.tableErasure())
	}
}

func (r *rowReader) tableErasure() TableErasure {
	e := TableErasure{RequestedAt: r.int(), Digests: r.string()}
	for range r.count() {
		e.Columns = append(e.Columns, r.string())
	}
	for range r.count() {
		e.Ends = append(e.Ends, r.int())
	}
	return e
}

func (t *Table) level10Numbers() []*int64 {
	return []*int64{&t.Rewrites, &t.Rewritten, &t.Erased, &t.Purged, &t.Mark.Erased, &t.Totals.Keyless, &t.Totals.Erased}
}

// hasLevel10Fields is false for every row that an earlier release can write, so that such a row keeps its bytes.
func (t *Table) hasLevel10Fields() bool {
	return t.Split != "" || len(t.Erasures) > 0 || slices.ContainsFunc(t.level10Numbers(), func(n *int64) bool { return *n != 0 })
}

func (t *Table) texts() []*string {
	return []*string{&t.Name, &t.TopicName, &t.Folder, &t.Location, &t.Metadata, &t.Writer, &t.Mark.Metadata, &t.Damage, &t.Problem}
}

// decodeTable reverses appendTable.
func decodeTable(key, payload []byte) (t Table, _ error) {
	if len(key) != topicKeySize {
		return t, corrupt(bucketIcebergTables, key, "not a table id")
	}
	r := rowReader{buf: payload}
	copy(t.TopicID[:], r.bytes(topicKeySize))
	for _, text := range t.texts() {
		*text = r.string()
	}
	t.Config = r.config()
	for _, number := range []*int64{&t.CreatedAt, &t.EnabledAt, &t.Version, &t.CommittedAt, &t.PurgeAt, &t.Mark.Version, &t.Mark.At} {
		*number = r.int()
	}
	t.Totals = TableTotals{Rows: r.int(), Files: r.int(), Bytes: r.int(), Undecoded: r.int()}
	t.Mark.Index = r.uint()
	if len(r.buf) > 0 {
		r.level10Fields(&t)
	}
	if len(r.buf) > 0 {
		t.Missed = r.tableMissed()
	}
	if len(r.buf) > 0 {
		t.Glue = r.tableGlue()
	}
	if len(r.buf) > 0 {
		t.CreatedLevel = r.int()
		t.Superseded = r.byte() == 1
	}
	return t, r.done(bucketIcebergTables, key)
}

func decodeTableID(key, payload []byte) (id TableID, _ error) {
	if err := id.UnmarshalBinary(payload); err != nil {
		return id, corrupt(bucketIcebergTables, key, "an index has no table id")
	}
	return id, nil
}

func decodeTableOffset(key, payload []byte) (TableOffset, error) {
	r := rowReader{buf: payload}
	o := TableOffset{Next: r.int(), Passed: r.int(), GapFrom: r.int(), GapTo: r.int()}
	if len(r.buf) > 0 {
		o.PendingSince = r.int()
	}
	return o, r.done(bucketIcebergOffsets, key)
}

func tableOfKey(key []byte) values { return values{"table_id": TableID(key)} }

func tableOffsetOfKey(key []byte) values {
	k := decodeLogKey(key)
	return values{"table_id": k.Topic, "partition": k.Partition}
}

// tableValues decodes a payload of the table iceberg_tables for a dump.
func tableValues(key, payload []byte) (values, error) {
	t, err := decodeTable(key, payload)
	v := values{
		"name": t.Name, "topic_id": t.TopicID, "topic_name": t.TopicName, "created_at": t.CreatedAt, "enabled_at": t.EnabledAt,
		"version": t.Version, "location": t.Location, "metadata": t.Metadata, "committed_at": t.CommittedAt, "writer": t.Writer,
		"rows": t.Totals.Rows, "files": t.Totals.Files, "bytes": t.Totals.Bytes, "undecoded": t.Totals.Undecoded,
		"mark":   values{"version": t.Mark.Version, "metadata": t.Mark.Metadata, "at": t.Mark.At, "index": t.Mark.Index},
		"folder": t.Folder, "config": t.Config, "purge_at": t.PurgeAt, "damage": t.Damage, "problem": t.Problem,
	}
	if t.hasLevel10Fields() {
		v["split"] = t.Split
		v["rewrites"] = t.Rewrites
		v["rewritten"] = t.Rewritten
		v["keyless"] = t.Totals.Keyless
		v["erasures"] = values{ // without the digests, from which short values could be guessed
			"waiting": int64(len(t.Erasures)), "erased": t.Erased, "marked": t.Mark.Erased, "purged": t.Purged, "rows": t.Totals.Erased,
		}
	}
	if t.Missed.Rows > 0 {
		var fields []values
		for _, f := range t.Missed.Fields {
			fields = append(fields, values{"name": f.Name, "cause": f.Cause, "text": f.Text})
		}
		v["missed"] = values{"rows": t.Missed.Rows, "fields": fields}
	}
	if t.Glue != (TableGlue{}) {
		v["glue"] = tableGlueValues(&t.Glue)
	}
	if t.CreatedLevel != 0 || t.Superseded {
		v["created_level"] = t.CreatedLevel
		v["superseded"] = t.Superseded
	}
	return v, err
}

func tableIDValues(key, payload []byte) (values, error) {
	id, err := decodeTableID(key, payload)
	return values{"table_id": id}, err
}

func tableOffsetValues(key, payload []byte) (values, error) {
	o, err := decodeTableOffset(key, payload)
	v := values{"next": o.Next, "passed": o.Passed, "gap_from": o.GapFrom, "gap_to": o.GapTo}
	if o.PendingSince != 0 {
		v["pending_since"] = o.PendingSince
	}
	return v, err
}

// checkTables verifies that both indexes have exactly the tables that are not dropped, and that each offset has its table.
func (c *checker) checkTables() {
	known := map[TableID]bool{}
	byName := map[string]TableID{}
	byTopic := map[string]TableID{}
	c.scan(bucketIcebergTables, topicKeySize, func(key, payload []byte) error {
		t, err := decodeTable(key, payload)
		known[TableID(key)] = true
		if t.PurgeAt == 0 {
			byName[t.Name] = TableID(key)
			byTopic[string(t.TopicID[:])] = TableID(key)
		}
		return err
	})
	c.checkTableIndex(bucketIcebergNames, byName)
	c.checkTableIndex(bucketIcebergTopics, byTopic)
	c.scan(bucketIcebergOffsets, logKeySize, func(key, payload []byte) error {
		if !known[decodeLogKey(key).Topic] {
			return corrupt(bucketIcebergOffsets, key, "no such table")
		}
		_, err := decodeTableOffset(key, payload)
		return err
	})
}

func (c *checker) checkTableIndex(index bucket, expected map[string]TableID) {
	rows := 0
	c.scan(index, 0, func(key, payload []byte) error {
		rows++
		id, err := decodeTableID(key, payload)
		if err == nil && id != expected[string(key)] {
			return corrupt(index, key, "names the wrong table")
		}
		return err
	})
	if rows != len(expected) {
		c.problem("%s: %d rows for %d tables", index, rows, len(expected))
	}
}
