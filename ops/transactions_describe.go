package ops

import (
	"cmp"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// DescribeTransactionsRequest describes transactional ids, with the partitions of their open transactions. An unknown id
// returns `TRANSACTIONAL_ID_NOT_FOUND`. With `brief`, only the entries of `partitions` that are in the open transaction are
// listed.
type DescribeTransactionsRequest struct {
	TransactionalIDs []string `json:"transactional_ids"`
	Brief            bool     `json:"brief,omitzero" default:"false" doc:"List only the partitions specified in partitions."`
	Partitions       []LogRef `json:"partitions,omitzero" default:"[]" doc:"Only with brief: each partition is listed if the open transaction includes it."`
}

// DescribeTransactionsResponse has one result for each id, in request order.
type DescribeTransactionsResponse struct {
	Transactions []DescribedTransaction `json:"transactions"`
}

// DescribedTransaction is the result for one id. The error is NONE or TRANSACTIONAL_ID_NOT_FOUND.
type DescribedTransaction struct {
	Error       Code                   `json:"error"`
	Transaction TransactionInfo        `json:"transaction"`
	Partitions  []TransactionPartition `json:"partitions" doc:"Excludes the partitions of deleted topics."`
}

// TransactionPartition is a partition of an open transaction.
type TransactionPartition struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	FirstOffset int64         `json:"first_offset" doc:"-1 until the transaction has written to the partition."`
}

// Validate checks each transactional id, that partitions are named only with brief, and the size of the request against the limits.
func (r *DescribeTransactionsRequest) Validate(lim Limits) (err error) {
	for i := 0; i < len(r.TransactionalIDs) && err == nil; i++ {
		if id := r.TransactionalIDs[i]; !ValidTransactionalID(id) {
			err = checkTransactionalID(fmt.Sprintf("transactional_ids[%d]", i), id)
		}
	}
	if len(r.Partitions) > 0 && !r.Brief {
		return invalid("partitions", "requires brief")
	}
	return cmp.Or(err, atMost("transactional_ids", len(r.TransactionalIDs), lim.Items), atMost("partitions", len(r.Partitions), lim.Items))
}

// Query describes each id. It rejects a request that would list more than lim.AnswerRows partitions in total.
func (r *DescribeTransactionsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	left := int64(lim.AnswerRows)
	results, err := mapItems(r.TransactionalIDs, func(id *string) (d DescribedTransaction, _ error) {
		t, ok, err := tx.Transaction(*id)
		if err != nil || !ok {
			missing := TransactionInfo{TransactionalID: *id, ProducerID: noProducer, ProducerEpoch: noProducer, StartedAt: store.Absent}
			return DescribedTransaction{TransactionalIDNotFound, missing, []TransactionPartition{}}, err
		}
		rows := t.Partitions
		if r.Brief {
			rows = int64(len(r.Partitions))
		}
		if left -= rows; left < 0 {
			return d, Errorf(RequestTooLarge, "transactional_ids: too many partitions for one response; request fewer ids")
		}
		logs, err := r.requestedLogs(tx, t.Producer.ID)
		if err != nil {
			return d, err
		}
		partitions, err := transactionPartitions(tx, logs)
		return DescribedTransaction{None, transactionInfo(*id, &t), orEmpty(partitions)}, err
	})
	return &DescribeTransactionsResponse{Transactions: results}, err
}

// requestedLogs returns the partitions of a producer's open transaction: all of them or, with Brief, those that the request names.
func (r *DescribeTransactionsRequest) requestedLogs(tx *store.ReadTx, producerID int64) (logs []store.TransactionLog, err error) {
	if !r.Brief {
		return tx.TransactionLogs(producerID)
	}
	err = each(r.Partitions, func(p LogRef) error {
		l, ok, err := tx.LiveLog(p.key())
		if err != nil || !ok {
			return err
		}
		part, added, err := tx.TransactionLog(producerID, l.ID)
		if added {
			logs = append(logs, part)
		}
		return err
	})
	return logs, err
}

// transactionPartitions converts the partitions of a transaction to their form in the response. It omits logs that were deleted.
func transactionPartitions(tx *store.ReadTx, logs []store.TransactionLog) (all []TransactionPartition, err error) {
	var topicID store.TopicID
	var topic store.Topic
	err = each(logs, func(p store.TransactionLog) error {
		l, ok, err := tx.LiveLog(p.Key)
		if err != nil || !ok || l.ID != p.LogID {
			return err
		}
		if p.Key.Topic != topicID {
			topicID = p.Key.Topic
			topic, _, err = tx.Topic(topicID)
		}
		all = append(all, TransactionPartition{topicID, topic.Name, p.Key.Partition, p.FirstOffset})
		return err
	})
	return all, err
}
