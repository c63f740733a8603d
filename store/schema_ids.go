package store

import "encoding/binary"

// HighestSchemaID returns the highest id that the schema registry has recorded, or 0.
func (tx *ReadTx) HighestSchemaID() (int32, error) {
	id, _, err := getRow(tx, bucketSchemaIDs, metaKey, decodeSchemaID)
	return id, err
}

// SetHighestSchemaID writes the single row of the table schema_ids.
func (tx *WriteTx) SetHighestSchemaID(id int32) error {
	tx.changes++
	return tx.put(bucketSchemaIDs, metaKey, binary.AppendVarint(tx.arena.Buf(binary.MaxVarintLen64), int64(id)))
}

func decodeSchemaID(key, payload []byte) (int32, error) {
	r := rowReader{buf: payload}
	id := int32(r.int())
	return id, r.done(bucketSchemaIDs, key)
}

// schemaIDValues decodes a payload of the table schema_ids for a dump.
func schemaIDValues(key, payload []byte) (values, error) {
	id, err := decodeSchemaID(key, payload)
	return values{"highest": id}, err
}

// checkSchemaIDs verifies that the row of schema_ids decodes.
func (c *checker) checkSchemaIDs() {
	c.scan(bucketSchemaIDs, len(metaKey), func(key, payload []byte) error {
		_, err := decodeSchemaID(key, payload)
		return err
	})
}
