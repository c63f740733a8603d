package store

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
)

// A row of group_members is one member of a consumer (KIP-848) or share group. A row of group_configs is the config of
// one group.
//
//	group_members | group 8 | member id ... | -> the coordinator's state of the member, opaque
//	group_configs | 0 1 | group id ... |      -> keys and values
//
// A config is keyed by the group's name, not by Group.ID, because it may be set before the group exists and outlives
// it.

// GroupMembers calls fn for each member of a group with an id at or after from, in order of id, until fn returns false.
// state is the coordinator's state of the member, and is valid only during the call. fn must not write.
func (tx *ReadTx) GroupMembers(group uint64, from string, fn func(id string, state []byte) bool) error {
	start := appendGroupMemberKey(nil, group, from)
	return tx.scan(bucketGroupMembers, start, func(key, payload []byte) (bool, error) {
		return bytes.HasPrefix(key, start[:groupStateKeySize]) && fn(string(key[groupStateKeySize:]), payload), nil
	})
}

// PutGroupMember writes the state of a member. An empty state removes the member, and its client id if it is in a share
// group.
func (tx *WriteTx) PutGroupMember(group uint64, id string, state []byte) error {
	key := appendGroupMemberKey(nil, group, id)
	if err := tx.putOrDelete(bucketGroupMembers, key, state); err != nil || len(state) > 0 {
		return err
	}
	return tx.setShareClient(key, nil)
}

// appendGroupMemberKey appends a key of the table group_members or share_members.
func appendGroupMemberKey(b []byte, group uint64, id string) []byte {
	return append(appendID(b, group), id...)
}

// GroupConfig returns the config of a group, or nil if none was set.
func (tx *ReadTx) GroupConfig(id string) (map[string]string, error) {
	config, _, err := getRow(tx, bucketGroupConfigs, appendGroupKey(nil, id), decodeGroupConfig)
	return config, err
}

// GroupConfigs calls fn for each group config, in order of group id starting at from, until fn returns false.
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

// decodeGroupConfig decodes a row of group_configs, which must not be empty.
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
