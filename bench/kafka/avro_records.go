package kafka

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

// orderSchema has 20 fields. avroOrders writes them in this order.
const orderSchema = `{"type": "record", "name": "Order", "fields": [
	{"name": "id", "type": "long"},
	{"name": "created_at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
	{"name": "customer_id", "type": "long"},
	{"name": "product_id", "type": "int"},
	{"name": "quantity", "type": "int"},
	{"name": "price", "type": "double"},
	{"name": "discount", "type": "double"},
	{"name": "is_gift", "type": "boolean"},
	{"name": "status", "type": "string"},
	{"name": "currency", "type": "string"},
	{"name": "country", "type": "string"},
	{"name": "session_id", "type": "string"},
	{"name": "trace_id", "type": "string"},
	{"name": "email", "type": "string"},
	{"name": "ip_address", "type": "string"},
	{"name": "user_agent", "type": "string"},
	{"name": "url", "type": "string"},
	{"name": "coupon", "type": ["null", "string"]},
	{"name": "title", "type": "string"},
	{"name": "description", "type": "string"}]}`

// avroOrders makes orders of recordBytes each, in the wire format of the schema registry. They mix identifiers, which do not
// compress, with text and with fields of few values. No two are alike, so a large Parquet page gains nothing from repeats.
type avroOrders struct {
	schemaID int
	words    []string
}

func newAvroOrders(schemaID int) *avroOrders {
	const vocabulary, letters = 2000, "eeeettaaooiinnsshrdlcumwfgypb"
	random := rand.New(rand.NewPCG(1, 2))
	o := &avroOrders{schemaID: schemaID}
	for range vocabulary {
		var word strings.Builder
		for range 3 + random.IntN(7) {
			word.WriteByte(letters[random.IntN(len(letters))])
		}
		o.words = append(o.words, word.String())
	}
	return o
}

// value returns the nth order. Avro's integers are Go's signed varints.
func (o *avroOrders) value(n int64) []byte {
	random := rand.New(rand.NewPCG(uint64(n), 3))
	b := make([]byte, 1, recordBytes+16)
	integer := func(v int64) { b = binary.AppendVarint(b, v) }
	double := func(v float64) { b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v)) }
	text := func(s string) {
		integer(int64(len(s)))
		b = append(b, s...)
	}
	oneOf := func(values ...string) { text(values[random.IntN(len(values))]) }
	word := func() string { return o.words[random.IntN(1+random.IntN(len(o.words)))] } // some are far more common than others

	b = binary.BigEndian.AppendUint32(b, uint32(o.schemaID))
	integer(n)
	integer(1_800_000_000_000 + n)
	integer(random.Int64N(1e7))
	integer(random.Int64N(1e5))
	integer(1 + random.Int64N(9))
	double(float64(random.IntN(1e5)) / 100)
	double(float64(random.IntN(4)) / 20)
	b = append(b, byte(random.IntN(2)))
	oneOf("placed", "paid", "shipped", "returned")
	oneOf("EUR", "USD", "GBP")
	oneOf("DE", "FR", "GB", "IT", "NL", "US")
	text(fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()))
	text(fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64()))
	text(word() + "." + word() + "@example.com")
	text(fmt.Sprintf("10.%d.%d.%d", random.IntN(256), random.IntN(256), random.IntN(256)))
	text(fmt.Sprintf("Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0.0.0", 120+random.IntN(20)))
	text("https://shop.example.com/products/" + word() + "/" + word() + "?utm_source=newsletter&utm_campaign=" + word())
	if random.IntN(5) == 0 {
		integer(1)
		text(word())
	} else {
		integer(0)
	}
	text(word() + " " + word() + " " + word() + " " + word())

	const lengthBytes = 2 // of a string of 64 to 8,191 bytes
	integer(int64(recordBytes - len(b) - lengthBytes))
	for len(b) < recordBytes {
		b = append(b, word()...)
		b = append(b, ' ')
	}
	return b[:recordBytes]
}
