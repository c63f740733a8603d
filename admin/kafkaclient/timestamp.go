package kafkaclient

import "github.com/twmb/franz-go/pkg/kgo"

// TimestampMillis returns the timestamp that a record has in its batch. kgo multiplies that by a million in 64 bits, which overflows
// after the year 2262. A million is 2⁶ · 15625, so the product still has the low 58 bits, and the inverse of 15625 brings them back.
func TimestampMillis(record *kgo.Record) int64 {
	const inverse = 0x10fb65668c26139 // modulo 2⁵⁸
	return record.Timestamp.UnixNano() * inverse >> 6
}
