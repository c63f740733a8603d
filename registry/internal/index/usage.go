package index

import "github.com/cpnode/cpnode/registry/internal/records"

// usage counts the memory that the values of records need.
type usage struct {
	byKey   map[recordKey]Charge
	byOwner map[string]int64
	total   int64
}

// Charge is the memory of one value, and the principal whose limit it counts against.
type Charge struct {
	Owner string
	Bytes int64
}

func newUsage() usage { return usage{byKey: map[recordKey]Charge{}, byOwner: map[string]int64{}} }

// set replaces the charge for a key. One of no bytes removes it.
func (u *usage) set(key recordKey, c Charge) {
	old := u.byKey[key]
	u.add(old.Owner, -old.Bytes)
	u.add(c.Owner, c.Bytes)
	u.byKey[key] = c
	if c.Bytes == 0 {
		delete(u.byKey, key)
	}
}

func (u *usage) add(owner string, bytes int64) {
	u.total += bytes
	u.byOwner[owner] += bytes
	if u.byOwner[owner] == 0 {
		delete(u.byOwner, owner)
	}
}

// Usage returns the bytes that count against an owner, and those of all.
func (x *Index) Usage(owner string) (owned, total int64) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.usage.byOwner[owner], x.usage.total
}

// ChargeFor returns that of the value which a record would replace, or the zero value.
func (x *Index) ChargeFor(r *records.Record) Charge {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.usage.byKey[keyOf(r)]
}
