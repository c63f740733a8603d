package store

import (
	"bytes"
	"encoding/binary"
)

// QuotaEntity is whom a quota applies to. Its user and its client id are each a name, the default, or absent.
type QuotaEntity struct {
	User, ClientID               string
	DefaultUser, DefaultClientID bool
}

// Quota has bytes per second on each broker; 0 is no limit. An entity without any limit has no row.
type Quota struct{ ProducerByteRate, ConsumerByteRate int64 }

// QuotaTotals is the one row about all quotas. A state that never had any has none.
type QuotaTotals struct {
	Version  int64 // counts the changes: a copy in memory is good while it stays
	Entities int64
}

// quotaTotalsKey is shorter than the key of any entity.
var quotaTotalsKey = []byte{0}

// QuotaTotals is the row, or the zero one.
func (tx *ReadTx) QuotaTotals() (QuotaTotals, error) {
	totals, _, err := getRow(tx, bucketQuotas, quotaTotalsKey, decodeQuotaTotals)
	return totals, err
}

// Quota is that of exactly this entity, or the zero one.
func (tx *ReadTx) Quota(e QuotaEntity) (Quota, error) {
	q, _, err := getRow(tx, bucketQuotas, appendQuotaKey(nil, e), decodeQuota)
	return q, err
}

// Quotas calls fn for each entity that has a quota.
func (tx *ReadTx) Quotas(fn func(QuotaEntity, Quota)) error {
	return tx.scan(bucketQuotas, nil, func(key, payload []byte) (bool, error) {
		if bytes.Equal(key, quotaTotalsKey) {
			return true, nil
		}
		e, err := decodeQuotaKey(key)
		if err != nil {
			return false, err
		}
		q, err := decodeQuota(key, payload)
		if err == nil {
			fn(e, q)
		}
		return true, err
	})
}

// PutQuota writes the quota of an entity. The zero one removes its row.
func (tx *WriteTx) PutQuota(e QuotaEntity, q Quota) error {
	old, err := tx.Quota(e)
	if err != nil || old == q {
		return err
	}
	totals, err := tx.QuotaTotals()
	if err != nil {
		return err
	}
	if old == (Quota{}) {
		totals.Entities++
	}
	if key := appendQuotaKey(nil, e); q == (Quota{}) {
		totals.Entities--
		err = tx.delete(bucketQuotas, key)
	} else {
		err = tx.put(bucketQuotas, key, binary.AppendVarint(binary.AppendVarint(tx.arena.Buf(32), q.ProducerByteRate), q.ConsumerByteRate))
	}
	if err != nil {
		return err
	}
	tx.changes++
	return tx.put(bucketQuotas, quotaTotalsKey, binary.AppendVarint(binary.AppendVarint(tx.arena.Buf(32), totals.Version+1), totals.Entities))
}

// appendQuotaKey writes the user and the client id, each behind its length, and then whether each is the default.
func appendQuotaKey(b []byte, e QuotaEntity) []byte {
	return appendBool(appendBool(appendString(appendString(b, e.User), e.ClientID), e.DefaultUser), e.DefaultClientID)
}

func decodeQuotaKey(key []byte) (QuotaEntity, error) {
	r := rowReader{buf: key}
	e := QuotaEntity{r.string(), r.string(), r.byte() == 1, r.byte() == 1}
	return e, r.done(bucketQuotas, key)
}

func decodeQuota(key, payload []byte) (Quota, error) {
	r := rowReader{buf: payload}
	q := Quota{r.int(), r.int()}
	return q, r.done(bucketQuotas, key)
}

func decodeQuotaTotals(key, payload []byte) (QuotaTotals, error) {
	r := rowReader{buf: payload}
	totals := QuotaTotals{r.int(), r.int()}
	return totals, r.done(bucketQuotas, key)
}

func quotaOfKey(key []byte) values {
	if bytes.Equal(key, quotaTotalsKey) {
		return values{}
	}
	e, _ := decodeQuotaKey(key) // the row's checksum covers it
	return values{"user": e.User, "client_id": e.ClientID, "default_user": e.DefaultUser, "default_client_id": e.DefaultClientID}
}

func quotaValues(key, payload []byte) (values, error) {
	if bytes.Equal(key, quotaTotalsKey) {
		totals, err := decodeQuotaTotals(key, payload)
		return values{"version": totals.Version, "entities": totals.Entities}, err
	}
	q, err := decodeQuota(key, payload)
	return values{"producer_byte_rate": q.ProducerByteRate, "consumer_byte_rate": q.ConsumerByteRate}, err
}

func (c *checker) checkQuotas() {
	var stored QuotaTotals
	var entities int64
	c.scan(bucketQuotas, 0, func(key, payload []byte) (err error) {
		if bytes.Equal(key, quotaTotalsKey) {
			stored, err = decodeQuotaTotals(key, payload)
			return err
		}
		entities++
		if _, err = decodeQuotaKey(key); err == nil {
			_, err = decodeQuota(key, payload)
		}
		return err
	})
	if entities != stored.Entities {
		c.problem("quotas: stored %d entities, counted %d", stored.Entities, entities)
	}
}
