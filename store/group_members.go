package store

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
)

// The members of groups of the consumer protocol, and the configs of groups.
//
//	group_members | group 8 | member id ... |
//	group_configs | 0 1 | group id ... |
//
// A config goes by the group's id, because it may be set before the group exists and outlives it.

// GroupMembers calls fn for each member of a group from an id on, by id, until it returns false. state is what the
// coordinator keeps of the member, and valid only during the call. fn must not write.
func (tx *ReadTx) GroupMembers(group uint64, from string, fn func(id string, state []byte) bool) error {
	start := appendGroupMemberKey(nil, group, from)
	return tx.scan(bucketGroupMembers, start, func(key, payload []byte) (bool, error) {
		return bytes.HasPrefix(key, start[:groupStateKeySize]) && fn(string(key[groupStateKeySize:]), payload), nil
	})
}

// PutGroupMember writes the state of a member; an empty one removes the row.
func (tx *WriteTx) PutGroupMember(group uint64, id string, state []byte) error {
	key := appendGroupMemberKey(nil, group, id)
	if err := tx.putOrDelete(bucketGroupMembers, key, state); err != nil || len(state) > 0 {
		return err
	}
	return tx.setShareClient(key, nil)
}

func appendGroupMemberKey(b []byte, group uint64, id string) []byte {
	return append(appendID(b, group), id...)
}

// GroupConfig is what was set for a group; nil if nothing was.
func (tx *ReadTx) GroupConfig(id string) (map[string]string, error) {
	config, _, err := getRow(tx, bucketGroupConfigs, appendGroupKey(nil, id), decodeGroupConfig)
	return config, err
}

// GroupConfigs calls fn for each group with a config, from an id on, by id, until it returns false.
func (tx *ReadTx) GroupConfigs(from string, fn func(id string, config map[string]string) bool) error {
	return tx.scan(bucketGroupConfigs, appendGroupKey(nil, from), func(key, payload []byte) (bool, error) {
		config, err := decodeGroupConfig(key, payload)
		return err == nil && fn(decodeGroupKey(key), config), err
	})
}

// PutGroupConfig writes the config of a group; an empty one removes the row.
func (tx *WriteTx) PutGroupConfig(id string, config map[string]string) error {
	var payload []byte
	if len(config) > 0 {
		payload = binary.AppendUvarint(nil, uint64(len(config)))
	}
	for _, k := range slices.Sorted(maps.Keys(config)) {
		payload = appendString(appendString(payload, k), config[k])
	}
	return tx.putOrDelete(bucketGroupConfigs, appendGroupKey(nil, id), payload)
}

func decodeGroupConfig(key, payload []byte) (map[string]string, error) {
	r := rowReader{buf: payload}
	config := map[string]string{}
	for range r.count() {
		k := r.string()
		config[k] = r.string()
	}
	r.bad = r.bad || len(key) == 0 || key[0] != groupKeyMark || len(config) == 0
	return config, r.done(bucketGroupConfigs, key)
}
