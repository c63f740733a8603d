package survey

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TopicSize describes the size and write rate of one live topic.
type TopicSize struct {
	TopicID        store.TopicID `json:"topic_id"`
	TopicName      string        `json:"topic_name"`
	Partitions     int64         `json:"partitions"`
	Bytes          int64         `json:"bytes" doc:"In diskless storage."`
	Records        int64         `json:"records" doc:"In diskless storage."`
	RecordsWritten int64         `json:"records_written" doc:"Within window_ms."`
	BytesPerSecond int64         `json:"bytes_per_second,omitzero" doc:"An estimate: the rate of records_written times the mean size of a stored record."`
	MonthBytes     int64         `json:"month_bytes,omitzero" doc:"The topic's mean size over the next 30 days, at the estimated rate and with its retention."`

	written   int64 // all offsets that were ever assigned in diskless storage
	createdAt int64
	retention retention
}

// topicTotals accumulates one topic during a scan, which may take several transactions.
type topicTotals struct {
	TopicSize
	nextLog, nextRegistration int32 // the partitions at which the next transaction resumes
	purgeFrom                 int64 // when its logs were deleted, or left the trash
	prune                     WaitingItem
	switching                 int64 // partitions that are being switched to diskless
}

// scanTopics sums up every topic, and sorts the live ones by size, largest first.
func (sc *scan) scanTopics() error {
	var after store.TopicID
	var sum topicTotals
	err := sc.inTransactions(func(tx *store.ReadTx) error {
		return tx.Topics(after, func(id store.TopicID, t *store.Topic) (bool, error) {
			if sum.TopicID != id {
				sum = topicTotals{TopicID: id, createdAt: t.CreatedAt}
			}
			if err := sc.sumLogs(tx, t, &sum); err != nil || sc.rowsLeft == 0 {
				return false, err
			}
			if err := sc.countSwitchingPartitions(tx, t, &sum); err != nil || sc.rowsLeft == 0 {
				return false, err
			}
			sc.addTopic(t, &sum)
			after = id
			return sc.spendRow(), nil
		})
	})
	slices.SortFunc(sc.result.all.Topics, func(a, b TopicSize) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.TopicName, b.TopicName))
	})
	return err
}

// sumLogs adds the topic's partitions to sum, from sum.nextLog on, until the transaction's row budget runs out.
func (sc *scan) sumLogs(tx *store.ReadTx, t *store.Topic, sum *topicTotals) error {
	return tx.LogsOfTopic(sum.TopicID, sum.nextLog-1, func(k store.LogKey, l *store.Log) (bool, error) {
		sum.nextLog = k.Partition + 1
		sum.purgeFrom = l.DeletedAt
		sum.Bytes += l.ByteSize
		sum.Records += l.OffsetsOutsideGaps(max(l.LogStartOffset, l.DisklessStartOffset), l.HighWatermark)
		sum.written += l.OffsetsOutsideGaps(l.DisklessStartOffset, l.HighWatermark)
		return sc.spendRow(), sum.prune.addUnpruned(tx, t, k, l)
	})
}

// countSwitchingPartitions counts the partitions of a classic topic whose switch has begun and whose prefix is still only on
// local disks. It resumes at sum.nextRegistration, and stops when the row budget runs out.
func (sc *scan) countSwitchingPartitions(tx *store.ReadTx, t *store.Topic, sum *topicTotals) error {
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
			return sc.spendRow(), nil
		})
}

// addTopic adds a completely scanned topic to the backlogs and, unless it is deleted, to the overview.
func (sc *scan) addTopic(t *store.Topic, sum *topicTotals) {
	sum.retention = retentionOf(t)
	sum.Partitions = max(t.Logs, t.Registrations)
	sum.TopicName = t.Name
	sc.addToBacklogs(t, sum)
	if t.Deleted {
		return
	}
	all := &sc.result.all
	all.Topics = append(all.Topics, sum.TopicSize)
	all.TopicCount++
	all.PartitionCount += sum.Partitions
	all.Bytes += sum.Bytes
}
