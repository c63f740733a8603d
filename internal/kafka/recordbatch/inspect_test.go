package recordbatch

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func inspectAll(b Batch, skipped []byte) (seen []string, err error) {
	inspector := func(header string) *Inspector {
		p := NewInspector(header, func(record int32, head []byte, inHeader bool) {
			seen = append(seen, fmt.Sprintf("%d %s %x %v", record, header, head, inHeader))
		})
		if skipped != nil {
			p.SkipPrefix(skipped)
		}
		return p
	}
	_, err = b.ValidateWith(math.MinInt64, math.MaxInt64, math.MaxInt64, &Inspection{Key: inspector("k"), Value: inspector("v")})
	return seen, err
}

func TestInspectionSeesEachFieldWhereverChunksEnd(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	field := func() []byte {
		if random.IntN(5) == 0 {
			return nil
		}
		content := make([]byte, random.IntN(2*HeadBytes))
		for i := range content {
			content[i] = byte(random.Uint32())
		}
		return content
	}
	var records []kmsg.Record
	var want []string
	for i := range 300 {
		r := kmsg.Record{Key: field(), Value: field()}
		for range random.IntN(2) * random.IntN(4) {
			r.Headers = append(r.Headers, kmsg.Header{Key: []string{"k", "v", "other"}[random.IntN(3)], Value: field()})
		}
		for j, content := range [][]byte{r.Key, r.Value} {
			name := "kv"[j : j+1]
			shown := content
			inHeader := false
			for _, h := range r.Headers {
				if h.Key == name {
					shown = h.Value
					inHeader = true
				}
			}
			if content != nil {
				want = append(want, fmt.Sprintf("%d %s %x %v", i, name, shown[:min(len(shown), HeadBytes)], inHeader))
			}
		}
		records = append(records, r)
	}
	plain := recordsOf(records...)
	batches := []Batch{batchWith(codecNone, len(records), plain)}
	for _, blockBytes := range []int{1, 7, 100, 1000} {
		batches = append(batches, batchWith(codecSnappy, len(records), xerialOf(plain, blockBytes)))
	}
	for _, b := range batches {
		seen, err := inspectAll(b, nil)
		require.NoError(t, err)
		require.Equal(t, want, seen)
	}
}

func TestInspectionSkipsOnlyFieldsWithTheWholePrefix(t *testing.T) {
	// The count of headers after the second value is the prefix's last byte.
	records := recordsOf(kmsg.Record{Value: []byte{7, 0, 1}}, kmsg.Record{Value: []byte{7}}, kmsg.Record{Value: []byte{7, 1}},
		kmsg.Record{Value: bytes.Repeat([]byte{7, 0}, 9)})
	seen, err := inspectAll(batchWith(codecNone, 4, records), []byte{7, 0})
	require.NoError(t, err)
	require.Equal(t, []string{"1 v 07 false", "2 v 0701 false"}, seen)
}

func TestInspectionChangesNoVerdictOnDamagedRecords(t *testing.T) {
	headers := []kmsg.Header{{Key: "v", Value: []byte("c")}, {Key: "k"}}
	sound := recordsOf(kmsg.Record{Key: []byte("a"), Value: []byte("bb"), Headers: headers}, kmsg.Record{Value: []byte("dddd")})
	for at := range sound {
		for _, damage := range []byte{0, 1, 2, 3, 9, 40, 0x7e, 0x80, 0xff} {
			records := bytes.Clone(sound)
			records[at] = damage
			for _, b := range []Batch{batchWith(codecNone, 2, records), batchWith(codecSnappy, 2, xerialOf(records, 5))} {
				_, err := inspectAll(b, nil)
				require.Equal(t, validate(b), err, "byte %d is %d", at, damage)
			}
		}
	}
}
