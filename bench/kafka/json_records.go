package kafka

import (
	"fmt"
	"math/rand/v2"
)

// jsonRecords returns orders of recordBytes each, which zstd compresses threefold in batches of 16 KiB.
func jsonRecords(n int) [][]byte { return jsonRecordsOfSize(n, recordBytes) }

// jsonRecordsOfSize returns orders of size bytes each. The size must be at least 200 bytes.
func jsonRecordsOfSize(n, size int) (records [][]byte) {
	items := 5 * size / recordBytes
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for range n {
		record := fmt.Appendf(nil, `{"order_id":"%016x%016x","customer_id":%d,"created_at":%d,"status":"%s","items":[`,
			random.Uint64(), random.Uint64(), random.IntN(1e7), 1_800_000_000_000+random.Int64N(1e9), pick("placed", "paid", "shipped"))
		for i := range items {
			if i > 0 {
				record = append(record, ',')
			}
			record = fmt.Appendf(record, `{"sku":"%016x","quantity":%d,"price_cents":%d,"warehouse":"%s","reservation":"%016x%016x"}`,
				random.Uint64(), 1+random.IntN(9), random.IntN(1e5), pick("north", "south", "east"), random.Uint64(), random.Uint64())
		}
		record = append(record, `],"note":"`...)
		for len(record) < size {
			record = fmt.Appendf(record, "%s %x ", pick("leave", "at", "the", "door", "ring", "twice", "gift", "fragile"), random.Uint32())
		}
		records = append(records, append(record[:size-2], `"}`...))
	}
	return records
}
