package store

// Broker is the row of a broker that has registered.
func (tx *ReadTx) Broker(id int32) (Broker, bool, error) { return tx.brokers.read(tx, id) }

// Brokers calls fn for each broker, by id, until it returns false.
func (tx *ReadTx) Brokers(fn func(id int32, b *Broker) bool) error {
	return tx.brokers.scan(tx, nil, 0, func(key []byte, b *Broker) (bool, error) { return fn(decodeBrokerKey(key), b), nil })
}

// PutBroker writes the row of a broker. That of a transient broker that is fenced is removed instead; watchers see it
// fenced.
func (tx *WriteTx) PutBroker(id int32, b Broker) error {
	ref := brokerRef(id, &b)
	if tx.changed(ref); ref.removed != nil {
		return tx.brokers.remove(tx, id)
	}
	return tx.brokers.write(tx, id, b)
}

func brokerRef(id int32, b *Broker) rowRef {
	if b.Transient && b.Fenced {
		return rowRef{kind: KindBroker, broker: id, removed: new(*b)}
	}
	return rowRef{kind: KindBroker, broker: id}
}

// NextBrokerEpoch is an epoch that no broker has had.
func (tx *WriteTx) NextBrokerEpoch() int64 {
	tx.meta.LastEpoch++
	return int64(tx.meta.LastEpoch)
}
