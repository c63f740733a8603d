package store

import "encoding/binary"

// appendBroker encodes a payload of the table brokers.
func appendBroker(b []byte, v *Broker) []byte {
	b = binary.AppendVarint(b, v.Epoch)
	b = appendString(b, v.IncarnationID)
	b = appendString(b, v.Rack)
	b = binary.AppendUvarint(b, uint64(len(v.Endpoints)))
	for _, e := range v.Endpoints {
		b = appendString(b, e)
	}
	b = appendBool(b, v.Fenced)
	b = append(b, byte(v.Walk.Kind))
	if v.Walk.Kind != WalkNone {
		b = appendLogKey(b, v.Walk.Next)
	}
	hasSilence := v.Silence != Silence{}
	if v.NodeID != "" || hasSilence { // omitted otherwise, so that the row stays as earlier releases wrote it
		b = appendString(b, v.NodeID)
		if v.TLSEndpoint != "" || v.Transient || hasSilence {
			b = appendString(b, v.TLSEndpoint)
		}
		if v.Transient || hasSilence {
			b = appendBool(b, v.Transient)
		}
		if hasSilence {
			b = appendInts(b, v.Silence.Ms, v.Silence.Version)
		}
	}
	return b
}

// decodeBroker reverses appendBroker. Optional trailing fields that the row lacks keep their zero values.
func decodeBroker(key, payload []byte) (Broker, error) {
	r := rowReader{buf: payload}
	v := Broker{Epoch: r.int(), IncarnationID: r.string(), Rack: r.string()}
	for range r.count() {
		v.Endpoints = append(v.Endpoints, r.string())
	}
	v.Fenced = r.byte() == 1
	v.Walk.Kind = WalkKind(r.byte())
	if v.Walk.Kind > WalkUnfence {
		return Broker{}, corrupt(bucketBrokers, key, "unknown kind of walk")
	}
	if v.Walk.Kind != WalkNone {
		if next := r.bytes(logKeySize); next != nil {
			v.Walk.Next = decodeLogKey(next)
		}
	}
	if len(r.buf) > 0 {
		v.NodeID = r.string()
	}
	if len(r.buf) > 0 {
		v.TLSEndpoint = r.string()
	}
	if len(r.buf) > 0 {
		v.Transient = r.byte() == 1
	}
	if len(r.buf) > 0 {
		v.Silence = Silence{Ms: r.int(), Version: r.int()}
	}
	return v, r.done(bucketBrokers, key)
}

// appendRegistration encodes a payload of the table registrations.
func appendRegistration(b []byte, v *Registration) []byte {
	b = appendBrokerIDs(b, v.Replicas)
	b = appendBrokerIDs(b, v.ISR)
	b = appendInts(b, v.Leader, v.LeaderEpoch, v.PartitionEpoch, v.DisklessLeaderEpoch, v.SealedBy)
	b = binary.AppendVarint(b, v.ClassicToDisklessStartOffset)
	b = appendBool(b, v.ClassicPrefixInRemoteStorage)
	if v.TwoLineages { // omitted otherwise, so that the row stays as earlier releases wrote it
		b = appendBool(b, true)
	}
	return b
}

// decodeRegistration reverses appendRegistration. Optional trailing fields that the row lacks keep their zero values.
func decodeRegistration(key, payload []byte) (Registration, error) {
	r := rowReader{buf: payload}
	v := Registration{Replicas: r.brokerIDs(), ISR: r.brokerIDs()}
	for _, n := range []*int32{&v.Leader, &v.LeaderEpoch, &v.PartitionEpoch, &v.DisklessLeaderEpoch, &v.SealedBy} {
		*n = int32(r.int())
	}
	v.ClassicToDisklessStartOffset = r.int()
	v.ClassicPrefixInRemoteStorage = r.byte() == 1
	if len(r.buf) > 0 {
		v.TwoLineages = r.byte() == 1
	}
	return v, r.done(bucketRegistrations, key)
}

func appendBrokerIDs(b []byte, ids []int32) []byte {
	return appendInts(binary.AppendUvarint(b, uint64(len(ids))), ids...)
}

// brokerIDs reads a count and that many broker ids. It returns nil for an empty list.
func (r *rowReader) brokerIDs() []int32 {
	n := r.count()
	if n == 0 {
		return nil
	}
	ids := make([]int32, n)
	for i := range ids {
		ids[i] = int32(r.int())
	}
	return ids
}

// appendSealProducers encodes a payload of the table seal_producers.
func appendSealProducers(b []byte, all []SealProducer) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for i := range all {
		p := &all[i]
		b = appendInts(b, p.ProducerID, int64(p.Epoch), int64(p.BaseSequence), int64(p.LastSequence), p.AssignedOffset, p.BatchMaxTimestamp)
	}
	return b
}

// decodeSealProducers reverses appendSealProducers.
func decodeSealProducers(key, payload []byte) ([]SealProducer, error) {
	r := rowReader{buf: payload}
	all := make([]SealProducer, r.count())
	for i := range all {
		all[i] = SealProducer{ProducerID: r.int(), Epoch: int16(r.int()),
			BaseSequence: int32(r.int()), LastSequence: int32(r.int()), AssignedOffset: r.int(), BatchMaxTimestamp: r.int()}
	}
	return all, r.done(bucketSealProducers, key)
}
