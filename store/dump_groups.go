package store

import "encoding/hex"

func groupOfKey(k []byte) values { return values{"group_id": decodeGroupKey(k)} }

func groupStateOfKey(k []byte) values { return values{"group": decodeID(k)} }

func groupOffsetOfKey(k []byte) values {
	key := logOfKey(k[groupStateKeySize:])
	key["group"] = decodeID(k)
	return key
}

func groupValues(key, payload []byte) (values, error) {
	g, err := decodeGroup(key, payload)
	v := values{
		"group": g.ID, "group_epoch": g.Epoch, "broker_id": g.BrokerID, "broker_epoch": g.BrokerEpoch,
		"generation": g.Generation, "protocol_type": g.ProtocolType, "members": g.Members,
	}
	if g.EmptySince != Absent {
		v["empty_since"] = g.EmptySince
	}
	if g.Sequence != 0 {
		v["sequence"], v["consumer"] = g.Sequence, g.Consumer
	}
	if g.Share {
		v["share"] = true
	}
	return v, err
}

func groupStateValues(_, payload []byte) (values, error) {
	return values{"state": hex.EncodeToString(payload)}, nil
}

func groupOffsetValues(key, payload []byte) (values, error) {
	o, err := decodeGroupOffset(key, payload)
	v := values{
		"offset": o.Offset, "leader_epoch": o.LeaderEpoch, "metadata": o.Metadata, "committed_at": o.CommittedAt,
		"group_epoch": o.GroupEpoch, "sequence": o.Sequence,
	}
	if o.UnreadSince != 0 {
		v["unread_since"] = o.UnreadSince
	}
	o.Source.addTo(v)
	return v, err
}

func groupMemberOfKey(k []byte) values {
	return values{"group": decodeID(k), "member_id": string(k[groupStateKeySize:])}
}

func groupConfigValues(key, payload []byte) (values, error) {
	config, err := decodeGroupConfig(key, payload)
	return values{"config": config}, err
}
