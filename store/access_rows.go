package store

import "encoding/binary"

// appendAccess encodes a payload of the table access.
func appendAccess(b []byte, a *Access) []byte {
	b = binary.AppendUvarint(b, a.Version)
	b = appendBool(b, a.On)
	b = binary.AppendVarint(b, a.Users)
	b = binary.AppendVarint(b, a.ACLs)
	b = appendString(b, string(a.DecoyKey))
	if a.SharedNames { // earlier releases read no further
		b = appendBool(b, true)
	}
	return b
}

// decodeAccess reverses appendAccess.
func decodeAccess(key, payload []byte) (Access, error) {
	r := rowReader{buf: payload}
	a := Access{Version: r.uint(), On: r.byte() == 1, Users: r.int(), ACLs: r.int(), DecoyKey: []byte(r.string())}
	if len(r.buf) > 0 {
		a.SharedNames = r.byte() == 1
	}
	return a, r.done(bucketAccess, key)
}

// appendUser encodes a payload of the table users.
func appendUser(b []byte, u *User) []byte {
	b = binary.AppendUvarint(b, u.Created)
	b = binary.AppendUvarint(b, u.PasswordSet)
	b = appendBool(b, u.Admin)
	b = binary.AppendUvarint(b, uint64(len(u.Credentials)))
	for _, c := range u.Credentials {
		b = binary.AppendVarint(appendString(b, c.Mechanism), int64(c.Iterations))
		for _, secret := range [][]byte{c.Salt, c.StoredKey, c.ServerKey} {
			b = appendString(b, string(secret))
		}
	}
	b = binary.AppendUvarint(b, uint64(len(u.Tokens)))
	for _, t := range u.Tokens {
		b = appendString(appendString(b, t.ID), string(t.Hash))
		b = binary.AppendVarint(b, t.ExpiresAt)
	}
	return b
}

// decodeUser reverses appendUser.
func decodeUser(key, payload []byte) (User, error) {
	r := rowReader{buf: payload}
	u := User{Created: r.uint(), PasswordSet: r.uint(), Admin: r.byte() == 1}
	for range r.count() {
		u.Credentials = append(u.Credentials, Credential{
			Mechanism: r.string(), Iterations: int32(r.int()),
			Salt: []byte(r.string()), StoredKey: []byte(r.string()), ServerKey: []byte(r.string()),
		})
	}
	for range r.count() {
		u.Tokens = append(u.Tokens, Token{ID: r.string(), Hash: []byte(r.string()), ExpiresAt: r.int()})
	}
	return u, r.done(bucketUsers, key)
}

// appendACLKey appends the key of an ACL: its fields in order, each preceded by its length.
func appendACLKey(b []byte, a ACL) []byte {
	for _, field := range []string{a.ResourceType, a.ResourceName, a.PatternType, a.Principal, a.Host, a.Operation, a.Permission} {
		b = appendString(b, field)
	}
	return b
}

func decodeACLKey(key []byte) (ACL, error) {
	r := rowReader{buf: key}
	a := ACL{r.string(), r.string(), r.string(), r.string(), r.string(), r.string(), r.string()}
	return a, r.done(bucketACLs, key)
}
