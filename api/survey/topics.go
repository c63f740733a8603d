package survey

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TopicSize is one live topic.
type TopicSize struct {
	TopicID        store.TopicID `json:"topic_id"`
	TopicName      string        `json:"topic_name"`
	Partitions     int64         `json:"partitions"`
	Bytes          int64         `json:"bytes" doc:"In diskless storage."`
	Records        int64         `json:"records" doc:"In diskless storage."`
	RecordsWritten int64         `json:"records_written" doc:"Within window_ms."`
	BytesPerSecond int64         `json:"bytes_per_second,omitzero" doc:"An estimate: the rate of records_written times the mean size of a stored record."`
	MonthBytes     int64         `json:"month_bytes,omitzero" doc:"Its mean size over the next 30 days, at that rate and with its retention."`

	written   int64 // ever
	createdAt int64
	retention retention
}

// topicSum is a topic that is being walked, perhaps over several transactions.
type topicSum struct {
	TopicSize
	nextLog, nextRegistration int32
	purgeFrom                 int64 // when its logs were deleted, or left the trash
	prune                     WaitingItem
	switching                 int64 // partitions
}

func (w *walk) topics() error {
	var after store.TopicID
	var sum topicSum
	err := w.inSteps(func(tx *store.ReadTx) error {
		return tx.Topics(after, func(id store.TopicID, t *store.Topic) (bool, error) {
			if sum.TopicID != id {
				sum = topicSum{TopicSize: TopicSize{TopicID: id, createdAt: t.CreatedAt}}
			}
			if err := w.logs(tx, t, &sum); err != nil || w.left == 0 {
				return false, err
			}
			if err := w.registrations(tx, t, &sum); err != nil || w.left == 0 {
				return false, err
			}
			w.addTopic(t, &sum)
			after = id
			return w.spend(), nil
		})
	})
	slices.SortFunc(w.found.all.Topics, func(a, b TopicSize) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.TopicName, b.TopicName))
	})
	return err
}

func (w *walk) logs(tx *store.ReadTx, t *store.Topic, sum *topicSum) error {
	return tx.LogsOfTopic(sum.TopicID, sum.nextLog-1, func(k store.LogKey, l *store.Log) (bool, error) {
		sum.nextLog = k.Partition + 1
		sum.purgeFrom = l.DeletedAt
		sum.Bytes += l.ByteSize
		sum.Records += l.HighWatermark - max(l.LogStartOffset, l.DisklessStartOffset)
		sum.written += l.HighWatermark - l.DisklessStartOffset
		return w.spend(), sum.prune.addUnpruned(tx, t, k, l)
	})
}

func (w *walk) registrations(tx *store.ReadTx, t *store.Topic, sum *topicSum) error {
	if t.Origin != store.OriginClassic {
		return nil
	}
	return tx.Registrations(store.LogKey{Topic: sum.TopicID, Partition: sum.nextRegistration},
		func(k store.LogKey, r *store.Registration) (bool, error) {
			if k.Topic != sum.TopicID {
				return false, nil
			}
			sum.nextRegistration = k.Partition + 1
			if ops.PartitionStates[r.Stage(t.Origin)].ClassicPrefixOnlyOnLocalDisks() {
				sum.switching++
			}
			return w.spend(), nil
		})
}

func (w *walk) addTopic(t *store.Topic, sum *topicSum) {
	sum.retention = retentionOf(t)
	sum.Partitions = max(t.Logs, t.Registrations)
	sum.TopicName = t.Name
	w.addWaiting(t, sum)
	if t.Deleted {
		return
	}
	all := &w.found.all
	all.Topics = append(all.Topics, sum.TopicSize)
	all.TopicCount++
	all.PartitionCount += sum.Partitions
	all.Bytes += sum.Bytes
}
