package store

// transactionOfKey decodes a key of the table transactions for a dump.
func transactionOfKey(k []byte) values { return values{"transactional_id": string(k)} }

// transactionValues decodes a payload of the table transactions for a dump.
func transactionValues(key, payload []byte) (values, error) {
	t, err := decodeTransaction(key, payload)
	v := values{
		"producer_id": t.Producer.ID, "producer_epoch": t.Producer.Epoch, "previous_id": t.Previous.ID, "previous_epoch": t.Previous.Epoch,
		"state": t.State.String(), "number": t.Number, "timeout_ms": t.TimeoutMs, "updated_at": t.UpdatedAt,
	}
	if t.Open() {
		v["started_at"] = t.StartedAt
		v["partitions"] = t.Partitions
		v["groups"] = t.Groups
		v["offsets"] = t.Offsets
	}
	return v, err
}

// openTransactionOfKey decodes a key of the table open_transactions for a dump.
func openTransactionOfKey(k []byte) values {
	return values{"started_at": decodeTime(k), "transactional_id": string(k[openTransactionKeyPrefix:])}
}

// transactionGroupOfKey decodes a key of the table transaction_groups for a dump.
func transactionGroupOfKey(k []byte) values {
	return values{"producer_id": decodeID(k), "group_id": string(k[transactionGroupKeyPrefix:])}
}

// transactionLogOfKey decodes a key of transaction_logs. A negative id is a transaction copied by a migration; see
// transaction_copies.go.
func transactionLogOfKey(k []byte) values {
	if id := int64(decodeID(k)); id < 0 {
		return values{"source_producer_id": ^id, "log_id": decodeID(k[8:])}
	}
	return values{"producer_id": decodeID(k), "log_id": decodeID(k[8:])}
}

// transactionLogValues decodes a payload of the table transaction_logs for a dump.
func transactionLogValues(key, payload []byte) (values, error) {
	p, err := decodeTransactionLog(key, payload)
	return values{"topic_id": p.Key.Topic.String(), "partition": p.Key.Partition, "first_offset": p.FirstOffset}, err
}

// unstableOfKey decodes a key of the table unstable_offsets for a dump.
func unstableOfKey(k []byte) values {
	return values{"log_id": decodeID(k), "first_offset": decodeID(k[8:])}
}

// unstableValues decodes a payload of the table unstable_offsets for a dump.
func unstableValues(key, payload []byte) (values, error) {
	if len(payload) != 8 {
		return nil, corrupt(bucketUnstableOffsets, key, "wrong length of row")
	}
	return values{"producer_id": decodeID(payload)}, nil
}

// abortOfKey decodes a key of the table aborts for a dump.
func abortOfKey(k []byte) values {
	key := logOfKey(k)
	key["class"] = k[logKeySize]
	key["first_offset"] = decodeID(k[logKeySize+1:])
	return key
}

// abortValues decodes a payload of the table aborts for a dump.
func abortValues(key, payload []byte) (values, error) {
	a, err := decodeAbort(key, payload)
	return values{"producer_id": a.ProducerID, "last_offset": a.LastOffset}, err
}

func (k PendingKey) values() values {
	return values{"group": k.Group, "topic_id": k.Log.Topic.String(), "partition": k.Log.Partition, "producer_id": k.ProducerID}
}

// pendingOfKey decodes a key of the table pending_offsets for a dump.
func pendingOfKey(k []byte) values { return decodePendingKey(k).values() }

// transactionOffsetOfKey decodes a key of the table transaction_offsets for a dump.
func transactionOffsetOfKey(k []byte) values { return decodeTransactionOffsetKey(k).values() }
