package store

// Broker returns the row of a registered broker, and whether it exists.
func (tx *ReadTx) Broker(id int32) (Broker, bool, error) { return readRow(tx, &tx.brokers, id) }

// Brokers calls fn for each broker, in order of id, until fn returns false.
func (tx *ReadTx) Brokers(fn func(id int32, b *Broker) bool) error {
	return scanRows(tx, &tx.brokers, nil, 0, func(key []byte, b *Broker) (bool, error) { return fn(decodeBrokerKey(key), b), nil })
}

// PutBroker writes the row of a broker. If the broker is transient and fenced, its row is removed instead, and watchers
// get an event that shows it as fenced.
func (tx *WriteTx) PutBroker(id int32, b Broker) error {
	ref := brokerRef(id, &b)
	tx.recordChange(ref)
	if ref.removed != nil {
		return removeRow(tx, &tx.brokers, id)
	}
	return writeRow(tx, &tx.brokers, id, b)
}

// SetBrokerSilence stores a broker's silence, and raises its version. Watchers get no event, because they do not see the silence. It does
// nothing if the broker is not registered.
func (tx *WriteTx) SetBrokerSilence(id int32, ms int64) error {
	b, exists, err := tx.Broker(id)
	if err != nil || !exists {
		return err
	}
	b.Silence = Silence{Ms: ms, Version: b.Silence.Version + 1}
	return writeRow(tx, &tx.brokers, id, b)
}

// brokerRef returns the event reference for a broker. If the row is to be removed, the reference carries a copy of it,
// because the event cannot read it back later.
func brokerRef(id int32, b *Broker) rowRef {
	if b.Transient && b.Fenced {
		return rowRef{kind: KindBroker, broker: id, removed: new(*b)}
	}
	return rowRef{kind: KindBroker, broker: id}
}

// NextBrokerEpoch allocates an epoch that is higher than any allocated before, to a broker or to a group.
func (tx *WriteTx) NextBrokerEpoch() int64 {
	tx.meta.LastEpoch++
	return int64(tx.meta.LastEpoch)
}
