package store

// inlineFileValues decodes a payload of the table inline_files for a dump.
func inlineFileValues(key, payload []byte) (values, error) {
	keys, err := decodeInlineLogs(key, payload)
	logs := make([]values, len(keys))
	for i, k := range keys {
		logs[i] = values{"topic_id": k.Topic.String(), "partition": k.Partition}
	}
	return values{"logs": logs}, err
}

// chunkOfKey decodes a key of the table inline_bytes for a dump.
func chunkOfKey(k []byte) values {
	id, number := decodeChunkKey(k)
	return values{"file_id": id, "chunk": number}
}

// chunkValues shows only the size of a chunk. It omits the records, because dumps are shared with other people.
func chunkValues(_, payload []byte) (values, error) { return values{"size": len(payload)}, nil }
