package kafkaclient

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// abortMarker is the key of the control record that aborts a transaction: version 0, type 0.
var abortMarker = []byte{0, 0, 0, 0}

const readCommittedCure = "a copy of them counts as committed; --read-committed omits them"

// transactionKey names a transaction in a partition: a producer has one at a time.
type transactionKey struct {
	partition int32
	producer  int64
}

// noteTransaction takes each printed record and each marker. A record does not say whether it was aborted, so the
// warning has to wait for the marker.
func (r *consumer) noteTransaction(record *kgo.Record) {
	if !r.WarnOfAborted || r.ReadCommitted || !record.Attrs.IsTransactional() {
		return
	}
	key := transactionKey{record.Partition, record.ProducerID}
	switch {
	case !record.Attrs.IsControl():
		if r.undecided == nil {
			r.undecided = map[transactionKey]bool{}
		}
		r.undecided[key] = true
	case r.undecided[key] && bytes.Equal(record.Key, abortMarker):
		r.WarnOfAborted, r.undecided = false, nil
		r.Warn(fmt.Sprintf("partition %d: records of an aborted transaction were printed, and %s", record.Partition, readCommittedCure))
	default:
		delete(r.undecided, key)
	}
}

// warnOfOpenTransactions is for a consumer that has read to the end.
func (r *consumer) warnOfOpenTransactions() {
	if len(r.undecided) > 0 {
		r.Warn("records of an open transaction were printed, and " + readCommittedCure)
	}
}
