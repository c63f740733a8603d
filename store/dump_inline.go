package store

func inlineFileValues(key, payload []byte) (values, error) {
	keys, err := decodeInlineLogs(key, payload)
	logs := make([]values, len(keys))
	for i, k := range keys {
		logs[i] = values{"topic_id": k.Topic.String(), "partition": k.Partition}
	}
	return values{"logs": logs}, err
}

func chunkOfKey(k []byte) values {
	id, number := decodeChunkKey(k)
	return values{"file_id": id, "chunk": number}
}

// chunkValues leaves the records out: dumps are passed around.
func chunkValues(_, payload []byte) (values, error) { return values{"size": len(payload)}, nil }
