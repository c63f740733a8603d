package store

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// These tables record the client ids of the members of share groups, because Metadata responses ignore zones for those
// clients. share_clients is a reference count: each row equals the number of rows in share_members with that client id.
//
//	share_members | group 8 | member id ... | -> a zero byte, then the client id
//	share_clients | 0 1 | client id ... |     -> how many members have it
//	share_clients | metaKey |                 -> the version of the set of client ids
//
// A number in a key is the field's length in bytes, so "0 1" is one zero byte. "..." means the rest of the key.

// ShareClients calls fn for each client id that some member of a share group has, in order starting at from, until fn
// returns false.
func (tx *ReadTx) ShareClients(from string, fn func(clientID string) bool) error {
	return tx.scan(bucketShareClients, appendGroupKey(nil, from), func(key, _ []byte) (bool, error) {
		return key[0] == groupKeyMark && fn(decodeGroupKey(key)), nil
	})
}

// ShareClientsVersion returns a number that increases whenever the set of ShareClients changes. It is 0 until a share
// group has had a member.
func (tx *ReadTx) ShareClientsVersion() (int64, error) {
	version, _, err := getRow(tx, bucketShareClients, metaKey, decodeShareCount)
	return version, err
}

// PutShareMember records the client id of a member of a share group. PutGroupMember removes it with the member.
func (tx *WriteTx) PutShareMember(group uint64, id, clientID string) error {
	return tx.setShareClient(appendGroupMemberKey(nil, group, id), appendGroupKey(nil, clientID))
}

// setShareClient sets a member's client, a key of share_clients, and adjusts the reference counts of the old and the
// new one. A nil client removes the member's row.
func (tx *WriteTx) setShareClient(member, client []byte) error {
	before, had, err := tx.get(bucketShareMembers, member)
	if err != nil || bytes.Equal(before, client) {
		return err
	}
	if had {
		err = tx.countShareClient(bytes.Clone(before), -1)
	}
	if err == nil && client != nil {
		err = tx.countShareClient(client, 1)
	}
	return errors.Join(err, tx.putOrDelete(bucketShareMembers, member, client))
}

// countShareClient adds by to a client id's reference count, and increments the version if the id thereby appears or
// disappears.
func (tx *WriteTx) countShareClient(key []byte, by int64) error {
	before, err := tx.addToShareCount(key, by)
	if err == nil && (before == 0 || before+by == 0) {
		_, err = tx.addToShareCount(metaKey, 1)
	}
	return err
}

// addToShareCount adds by to a row of share_clients, and returns its previous value. A row that reaches 0 is removed.
func (tx *WriteTx) addToShareCount(key []byte, by int64) (before int64, err error) {
	if before, _, err = getRow(&tx.ReadTx, bucketShareClients, key, decodeShareCount); err != nil {
		return 0, err
	}
	var payload []byte
	if before+by > 0 {
		payload = binary.AppendVarint(nil, before+by)
	}
	return before, tx.putOrDelete(bucketShareClients, key, payload)
}

// decodeShareCount decodes a row of share_clients, whose value must be positive.
func decodeShareCount(key, payload []byte) (int64, error) {
	r := rowReader{buf: payload}
	n := r.int()
	r.bad = r.bad || n <= 0
	return n, r.done(bucketShareClients, key)
}

// shareMemberValues decodes a payload of the table share_members for a dump.
func shareMemberValues(key, payload []byte) (values, error) {
	if len(payload) == 0 {
		return nil, corrupt(bucketShareMembers, key, "row is empty")
	}
	return values{"client_id": decodeGroupKey(payload)}, nil
}

// shareClientOfKey decodes a key of the table share_clients for a dump. metaKey, the key of the row that holds the version, has no
// fields.
func shareClientOfKey(k []byte) values {
	if bytes.Equal(k, metaKey) {
		return values{}
	}
	return values{"client_id": decodeGroupKey(k)}
}

// shareClientValues decodes a payload of the table share_clients for a dump.
func shareClientValues(key, payload []byte) (values, error) {
	n, err := decodeShareCount(key, payload)
	if bytes.Equal(key, metaKey) {
		return values{"version": n}, err
	}
	return values{"members": n}, err
}

// checkShareClients verifies that exactly the members of share groups have a client id, and that the reference counts
// match. members holds the keys of those members, and is consumed.
func (c *checker) checkShareClients(members map[string]bool) {
	counts := map[string]int64{}
	c.scan(bucketShareMembers, 0, func(key, payload []byte) error {
		if !members[string(key)] {
			c.problem("bucket %s, key %x: there is no such member of a share group", bucketShareMembers, key)
		}
		delete(members, string(key))
		counts[string(payload)]++
		return nil
	})
	scanDecoded(c, bucketShareClients, 0, decodeShareCount, func(key []byte, n int64) {
		if !bytes.Equal(key, metaKey) && counts[string(key)] != n {
			c.problem("share client %q: counts %d members, should count %d", decodeGroupKey(key), n, counts[string(key)])
		}
		delete(counts, string(key))
	})
	if len(members)+len(counts) > 0 {
		c.problem("%d members of share groups have no client id, and %d client ids are not counted", len(members), len(counts))
	}
}
