package store

// A topic can be an Iceberg table. The state has where the table's current metadata lies, and up to which offsets that has the
// topic's records. Everything else about the table is in its files.
//
//	iceberg_tables  | table id 16 |               -> Table
//	iceberg_names   | name ... |                  -> table id; tables that are not dropped
//	iceberg_topics  | topic id 16 |               -> table id; likewise
//	iceberg_offsets | table id 16 | partition 4 | -> TableOffset

// TableID identifies a table. It is Iceberg's table UUID too.
type TableID = TopicID

// Table is the row of an Iceberg table. It outlives its topic. Times are Unix ms.
type Table struct {
	Name      string
	TopicID   TopicID
	TopicName string
	Folder    string            // the name of its folder, which never changes
	Config    map[string]string // the topic's configs for its table, which still apply when the topic is gone
	CreatedAt int64
	// EnabledAt is when table.enable last became true, or 0 while the table is paused.
	EnabledAt int64
	// Version counts the commits. Location and Metadata are empty until the first.
	Version     int64
	Location    string // the URL of the table's folder
	Metadata    string // the path of the current metadata file within that folder
	CommittedAt int64
	Writer      string // the broker that made the last commit
	Totals      TableTotals
	Mark        TableMark
	// PurgeAt is when a dropped table leaves the trash, or 0 if the table is not dropped.
	PurgeAt int64
	// Damage names files that are lost or damaged, and Problem says why new records do not reach the table.
	Damage, Problem string
	// Split names the fields whose values lie in several columns, which a rewrite joins.
	Split string
	// Rewrites counts the requests for a rewrite, and Rewritten those that the current version has served.
	Rewrites, Rewritten int64
	// Erased counts the erasures that have ended, and Purged those whose files are deleted too. Erasures are the later ones.
	Erased, Purged int64
	Erasures       []TableErasure
	Missed         TableMissed
	Glue           TableGlue
	// CreatedLevel is the cluster's feature level when the table was created, or 0 if that was below 13.
	CreatedLevel int64
	// Superseded means that a later topic has taken TopicName.
	Superseded bool
}

// TableMissed counts the rows of a table that are missing or incomplete.
type TableMissed struct {
	Rows   int64              `json:"rows" min:"0" doc:"Includes rows that were removed later, until a rewrite recounts them."`
	Fields []TableMissedField `json:"fields" doc:"The first affected fields."`
}

// TableMissedField says why rows are missing, or why a query does not find some values of a field.
type TableMissedField struct {
	Name  string `json:"name" maxlen:"256" doc:"Empty if whole records are affected."`
	Cause string `json:"cause" maxlen:"32" doc:"A code such as split or expired. The manual's page on tables lists all codes."`
	Text  string `json:"text" maxlen:"1024" doc:"A sentence with the cause and the remedy."`
}

// TableErasure is a request to remove the rows that have certain values in some columns, or else certain keys.
type TableErasure struct {
	RequestedAt int64
	Columns     []string
	Digests     string
	// Ends are the high watermarks of the topic's partitions at that time, or nil if the topic was gone.
	Ends []int64
}

// TableTotals describe the current snapshot of a table.
type TableTotals struct {
	Rows      int64 `json:"rows"`
	Files     int64 `json:"files" doc:"Data files."`
	Bytes     int64 `json:"bytes" doc:"Size of the data files."`
	Undecoded int64 `json:"undecoded" doc:"Rows that were ever added with a reason in _kafka.error."`
	Keyless   int64 `json:"keyless,omitzero" default:"0" doc:"Records that an upsert table has omitted because they have no key."`
	Erased    int64 `json:"erased,omitzero" default:"0" doc:"Rows that erasures have removed."`
}

// TableMark is a past version of a table. Once no query and no restore can reach a state from before it, the files that were
// written up to that version, and that it does not refer to, may be deleted. The zero value means that there is no mark.
type TableMark struct {
	Version  int64
	Metadata string // empty for a table that has left the trash, which refers to no file
	At       int64
	Index    uint64 // of the log entry that set the mark
	Erased   int64  // as the table had it then
}

// Purging reports whether the table has left the trash, and only waits for the deletion of its files.
func (t *Table) Purging() bool { return t.Mark.Version > t.Version }

// TableOffset is a table's position in one partition. A partition without a row is at offset 0.
type TableOffset struct {
	Next int64 // the first offset that the table does not have
	// Passed counts the offsets that were deleted or compacted before the table had them. The latest such range is [GapFrom, GapTo).
	Passed, GapFrom, GapTo int64
	// PendingSince is a lower bound for the append time of the record at Next, or 0. A merged batch keeps only the append times of its
	// first and last records, so the merge that includes the record at Next sets this field.
	PendingSince int64
}

// Table returns a table, also if it is dropped.
func (tx *ReadTx) Table(id TableID) (Table, bool, error) {
	return getRow(tx, bucketIcebergTables, id[:], decodeTable)
}

// TableByName returns the id of the table with that name, unless it is dropped.
func (tx *ReadTx) TableByName(name string) (TableID, bool, error) {
	if name == "" {
		return TableID{}, false, nil
	}
	return getRow(tx, bucketIcebergNames, []byte(name), decodeTableID)
}

// TableOfTopic returns the id of a topic's table, unless it is dropped.
func (tx *ReadTx) TableOfTopic(topic TopicID) (TableID, bool, error) {
	return getRow(tx, bucketIcebergTopics, topic[:], decodeTableID)
}

// Tables calls fn for each table with an id above after, in order of id, until fn returns false.
func (tx *ReadTx) Tables(after TableID, fn func(TableID, *Table) (bool, error)) error {
	return tx.scan(bucketIcebergTables, append(after[:], 0), func(key, payload []byte) (bool, error) {
		t, err := decodeTable(key, payload)
		if err != nil {
			return false, err
		}
		return fn(TableID(key), &t)
	})
}

// TablesOfTopicName returns the ids of the tables whose TopicName is name, including dropped tables. It scans all tables, but decodes
// only the beginning of each row.
func (tx *ReadTx) TablesOfTopicName(name string) (ids []TableID, _ error) {
	err := tx.scan(bucketIcebergTables, nil, func(key, payload []byte) (bool, error) {
		if len(key) == topicKeySize && string(topicNameOfTable(payload)) == name {
			ids = append(ids, TableID(key))
		}
		return true, nil
	})
	return ids, err
}

// ReadTables returns the tables of a state file, under the same conditions as ReadFiles.
func ReadTables(path string) (all []Table, err error) {
	err = viewFile(path, func(tx *ReadTx) error {
		return tx.Tables(TableID{}, func(_ TableID, t *Table) (bool, error) {
			all = append(all, *t)
			return true, nil
		})
	})
	return all, err
}

// PutTable creates or updates a table. Unless it is dropped, no other table may have its name or its topic.
func (tx *WriteTx) PutTable(id TableID, t Table) error {
	old, known, err := tx.Table(id)
	if err != nil {
		return err
	}
	wasListed := known && old.PurgeAt == 0
	switch {
	case wasListed && t.PurgeAt != 0:
		tx.deleteRaw(bucketIcebergNames, []byte(old.Name))
		tx.deleteRaw(bucketIcebergTopics, old.TopicID[:])
	case wasListed && t.Name != old.Name:
		tx.deleteRaw(bucketIcebergNames, []byte(old.Name))
		tx.putRaw(bucketIcebergNames, []byte(t.Name), id[:])
	case !wasListed && t.PurgeAt == 0:
		tx.putRaw(bucketIcebergNames, []byte(t.Name), id[:])
		tx.putRaw(bucketIcebergTopics, t.TopicID[:], id[:])
	}
	tx.changes++
	return tx.put(bucketIcebergTables, id[:], appendTable(tx.arena.Buf(512), &t))
}

// RemoveTable removes a dropped table with its offsets.
func (tx *WriteTx) RemoveTable(id TableID) error {
	var keys [][]byte
	err := tx.scanPrefix(bucketIcebergOffsets, id[:], func(key, _ []byte) (bool, error) {
		keys = append(keys, append([]byte(nil), key...))
		return true, nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		err = tx.delete(bucketIcebergOffsets, keys[i])
	}
	if err != nil {
		return err
	}
	tx.changes++
	return tx.delete(bucketIcebergTables, id[:])
}

// TableOffset returns a table's position in a partition.
func (tx *ReadTx) TableOffset(id TableID, partition int32) (TableOffset, error) {
	o, _, err := getRow(tx, bucketIcebergOffsets, appendLogKey(nil, LogKey{id, partition}), decodeTableOffset)
	return o, err
}

// PutTableOffset writes a table's position in a partition.
func (tx *WriteTx) PutTableOffset(id TableID, partition int32, o TableOffset) error {
	tx.changes++
	payload := appendInts(tx.arena.Buf(40), o.Next, o.Passed, o.GapFrom, o.GapTo)
	if o.PendingSince != 0 { // only from feature level 12 on
		payload = appendInts(payload, o.PendingSince)
	}
	return tx.put(bucketIcebergOffsets, appendLogKey(nil, LogKey{id, partition}), payload)
}
