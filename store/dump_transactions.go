package store

func transactionOfKey(k []byte) values { return values{"transactional_id": string(k)} }

func transactionValues(key, payload []byte) (values, error) {
	t, err := decodeTransaction(key, payload)
	v := values{
		"producer_id": t.Producer.ID, "producer_epoch": t.Producer.Epoch, "previous_id": t.Previous.ID, "previous_epoch": t.Previous.Epoch,
		"state": t.State.String(), "number": t.Number, "timeout_ms": t.TimeoutMs, "updated_at": t.UpdatedAt,
	}
	if t.Open() {
		v["started_at"], v["partitions"], v["groups"], v["offsets"] = t.StartedAt, t.Partitions, t.Groups, t.Offsets
	}
	return v, err
}

func openTransactionOfKey(k []byte) values {
	return values{"started_at": decodeTime(k), "transactional_id": string(k[openTransactionKeyPrefix:])}
}

func transactionGroupOfKey(k []byte) values {
	return values{"producer_id": decodeID(k), "group_id": string(k[transactionGroupKeyPrefix:])}
}

func transactionLogOfKey(k []byte) values {
	if id := int64(decodeID(k)); id < 0 {
		return values{"source_producer_id": ^id, "log_id": decodeID(k[8:])}
	}
	return values{"producer_id": decodeID(k), "log_id": decodeID(k[8:])}
}

func transactionLogValues(key, payload []byte) (values, error) {
	p, err := decodeTransactionLog(key, payload)
	return values{"topic_id": p.Key.Topic.String(), "partition": p.Key.Partition, "first_offset": p.FirstOffset}, err
}

func unstableOfKey(k []byte) values {
	return values{"log_id": decodeID(k), "first_offset": decodeID(k[8:])}
}

func unstableValues(key, payload []byte) (values, error) {
	if len(payload) != 8 {
		return nil, corrupt(bucketUnstableOffsets, key, "wrong length of row")
	}
	return values{"producer_id": decodeID(payload)}, nil
}

func abortOfKey(k []byte) values {
	key := logOfKey(k)
	key["class"], key["first_offset"] = k[logKeySize], decodeID(k[logKeySize+1:])
	return key
}

func abortValues(key, payload []byte) (values, error) {
	a, err := decodeAbort(key, payload)
	return values{"producer_id": a.ProducerID, "last_offset": a.LastOffset}, err
}

func (k PendingKey) values() values {
	return values{"group": k.Group, "topic_id": k.Log.Topic.String(), "partition": k.Log.Partition, "producer_id": k.ProducerID}
}

func pendingOfKey(k []byte) values { return decodePendingKey(k).values() }

func transactionOffsetOfKey(k []byte) values { return decodeTransactionOffsetKey(k).values() }
