package store

import "bytes"

// appendUsage encodes a payload of the table file_usage.
func appendUsage(b []byte, u *Usage) []byte {
	return appendBool(appendBool(appendInts(b, u.Size, u.Live, u.unfilled, u.createdAt, u.diedAt, u.chunks), u.counted), u.deleting)
}

// decodeUsage reverses appendUsage.
func decodeUsage(key, payload []byte) (Usage, error) {
	r := rowReader{buf: payload}
	u := Usage{r.int(), r.int(), r.int(), r.int(), r.int(), r.int(), r.byte() == 1, r.byte() == 1}
	return u, r.done(bucketFileUsage, key)
}

// appendUsageState encodes the summary row of the table file_usage.
func appendUsageState(b []byte, s *usageState) []byte {
	w := &s.walk
	b = appendInts(b, s.bytes.Live, s.bytes.Dead, s.bytes.Deleting, s.files, int64(w.next.Log.Partition), w.next.Offset, int64(w.file))
	return appendBool(append(b, w.next.Log.Topic[:]...), w.located)
}

// decodeUsageState decodes the row of file_usage that holds the totals of all files, and the position of the scan that indexes them.
func decodeUsageState(key, payload []byte) (usageState, error) {
	r := rowReader{buf: payload}
	s := usageState{bytes: ObjectBytes{Live: r.int(), Dead: r.int(), Deleting: r.int()}, files: r.int()}
	w := &s.walk
	w.next.Log.Partition = int32(r.int())
	w.next.Offset = r.int()
	w.file = uint64(r.int())
	copy(w.next.Log.Topic[:], r.bytes(topicKeySize))
	w.located = r.byte() == 1
	return s, r.done(bucketFileUsage, key)
}

// usageOfKey decodes a key of the table file_usage for a dump. The key of the table's summary row has no fields.
func usageOfKey(key []byte) values {
	if len(key) != fileKeySize {
		return values{}
	}
	return fileOfKey(key)
}

// usageValues decodes a payload of the table file_usage for a dump.
func usageValues(key, payload []byte) (values, error) {
	if bytes.Equal(key, metaKey) {
		s, err := decodeUsageState(key, payload)
		return values{"live_bytes": s.bytes.Live, "dead_bytes": s.bytes.Dead, "deleting_bytes": s.bytes.Deleting, "files": s.files}, err
	}
	u, err := decodeUsage(key, payload)
	return values{"size": u.Size, "live_bytes": u.Live, "dead_since": u.DeadSince(), "indexed": u.counted}, err
}

// placesOfKey decodes a key of the table file_places for a dump.
func placesOfKey(key []byte) values {
	return values{"file_id": decodeID(key), "chunk": decodeID(key[8:])}
}

// placesValues decodes a payload of the table file_places for a dump.
func placesValues(key, payload []byte) (values, error) {
	places, err := readPlaces(nil, key, payload)
	all := make([]values, len(places))
	for i, p := range places {
		all[i] = values{"topic_id": p.Log.Topic.String(), "partition": p.Log.Partition, "offset": p.Offset}
	}
	return values{"places": all}, err
}

// deadFileOfKey decodes a key of the table dead_files for a dump.
func deadFileOfKey(key []byte) values {
	d := decodeDeadFile(key)
	return values{"class": uint8(d.Class), "dead_since": d.Since, "file_id": d.ID}
}
