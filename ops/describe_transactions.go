package ops

import (
	"cmp"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// DescribeTransactionsRequest reads transactional ids, with the partitions of their open transactions.
type DescribeTransactionsRequest struct {
	TransactionalIDs []string `json:"transactional_ids"`
}

// DescribeTransactionsResponse answers each id in the order of the request.
type DescribeTransactionsResponse struct {
	Transactions []DescribedTransaction `json:"transactions"`
}

// DescribedTransaction is NONE or TRANSACTIONAL_ID_NOT_FOUND.
type DescribedTransaction struct {
	Error       Code                   `json:"error"`
	Transaction TransactionInfo        `json:"transaction"`
	Partitions  []TransactionPartition `json:"partitions" doc:"Without those of deleted topics."`
}

// TransactionPartition is a partition of an open transaction.
type TransactionPartition struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	FirstOffset int64         `json:"first_offset" doc:"-1 until the transaction has written there."`
}

// Validate bounds the request.
func (r *DescribeTransactionsRequest) Validate(lim Limits) (err error) {
	for i := 0; i < len(r.TransactionalIDs) && err == nil; i++ {
		if id := r.TransactionalIDs[i]; !ValidTransactionalID(id) {
			err = checkTransactionalID(fmt.Sprintf("transactional_ids[%d]", i), id)
		}
	}
	return cmp.Or(err, atMost("transactional_ids", len(r.TransactionalIDs), lim.Items))
}

// Query refuses more than lim.AnswerRows partitions.
func (r *DescribeTransactionsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	left := int64(lim.AnswerRows)
	answers, err := answerEach(r.TransactionalIDs, func(id *string) (d DescribedTransaction, _ error) {
		t, ok, err := tx.Transaction(*id)
		if err != nil || !ok {
			missing := TransactionInfo{TransactionalID: *id, ProducerID: noProducer, ProducerEpoch: noProducer, StartedAt: store.Absent}
			return DescribedTransaction{TransactionalIDNotFound, missing, []TransactionPartition{}}, err
		}
		if left -= t.Partitions; left < 0 {
			return d, Errorf(RequestTooLarge, "transactional_ids: too many partitions for one response; request fewer ids")
		}
		partitions, err := transactionPartitions(tx, &t)
		return DescribedTransaction{None, transactionInfo(*id, &t), orEmpty(partitions)}, err
	})
	return &DescribeTransactionsResponse{Transactions: answers}, err
}

func transactionPartitions(tx *store.ReadTx, t *store.Transaction) (all []TransactionPartition, err error) {
	logs, err := tx.TransactionLogs(t.Producer.ID)
	if err != nil {
		return nil, err
	}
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
