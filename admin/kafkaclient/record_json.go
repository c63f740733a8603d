package kafkaclient

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as consume prints it. Bytes that are not UTF-8 are in base64, and a
// field beside them says so.
type jsonRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp *int64 `json:"timestamp"`
	jsonPair
	Headers []jsonPair `json:"headers"`
	DecodedFields
	PartitionCount int `json:"partition_count,omitempty"` // only with a key
}

type jsonPair struct {
	Key           *string `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

const inBase64 = "base64"

func pairOf(key, value []byte) (p jsonPair) {
	p.Key, p.KeyEncoding = encode(key)
	p.Value, p.ValueEncoding = encode(value)
	return p
}

func encode(data []byte) (text *string, encoding string) {
	switch {
	case data == nil:
		return nil, ""
	case utf8.Valid(data):
		return new(string(data)), ""
	}
	return new(base64.StdEncoding.EncodeToString(data)), inBase64
}

// AppendJSON appends a record of a topic with so many partitions as one line.
func AppendJSON(line []byte, r *kgo.Record, partitions int, decoded DecodedFields) []byte {
	j := jsonRecord{r.Topic, r.Partition, r.Offset, new(TimestampMillis(r)), pairOf(r.Key, r.Value),
		make([]jsonPair, len(r.Headers)), decoded, 0}
	if r.Key != nil {
		j.PartitionCount = partitions
		j.KeySchema = withPartitionCount(j.KeySchema, partitions)
	}
	for i, h := range r.Headers {
		j.Headers[i] = pairOf([]byte(h.Key), h.Value)
	}
	out := bytes.NewBuffer(line)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	_ = e.Encode(j) // strings and numbers, into memory
	return out.Bytes()
}
