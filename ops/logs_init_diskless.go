package ops

import (
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// The seal of a partition that is switched from brokers' local logs to diskless storage is its first diskless offset. The records
// below it are the classic prefix. See PartitionState.

// InitDisklessLogRequest initializes the diskless part of a log, with `diskless_start_offset` as its high watermark and the
// given producer state. A new topic is created by the rules of create-topics. An existing log that was never used is
// overwritten if the new start offset is above 0. Any other existing log returns `ALREADY_INITIALIZED`. A start offset
// below `log_start_offset` returns `INVALID_REQUEST`. So does a registered partition, for which you must use commit-seal.
type InitDisklessLogRequest struct {
	Requests []InitLog `json:"requests"`
}

// InitLog initializes one log at DisklessStartOffset, which becomes its high watermark.
type InitLog struct {
	TopicID             store.TopicID   `json:"topic_id"`
	TopicName           string          `json:"topic_name"`
	Partition           int32           `json:"partition" min:"0"`
	LogStartOffset      int64           `json:"log_start_offset"`
	DisklessStartOffset int64           `json:"diskless_start_offset" doc:"First offset owned by diskless storage, >= log_start_offset."`
	ProducerStates      []ProducerState `json:"producer_states" default:"[]" doc:"Retained batch metadata, oldest first for each producer."`
}

// InitDisklessLogResponse has one result for each partition, in request order.
type InitDisklessLogResponse struct {
	Responses []InitializedLog `json:"responses"`
}

// InitializedLog is the result for one partition.
type InitializedLog struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *InitDisklessLogRequest) Validate(lim Limits) error {
	for i := range r.Requests {
		field := fmt.Sprintf("requests[%d].producer_states", i)
		if err := atMost(field, len(r.Requests[i].ProducerStates), lim.ProducerRows); err != nil {
			return err
		}
	}
	return atMost("requests", len(r.Requests), lim.Items)
}

// maxElements raises the decoder's bound on lists to that of the producer states: see Limits.MaxElements.
func (*InitDisklessLogRequest) maxElements(lim Limits) int { return lim.ProducerRows }

// Begin returns steps whose entries each hold about s.ItemRows logs and producer states.
func (r *InitDisklessLogRequest) Begin(s Settings) Steps {
	maxPartitions := int64(s.Limits.Partitions)
	return &sharedEntrySteps[InitLog, InitializedLog]{
		items: r.Requests, budget: s.ItemRows, weigh: (*InitLog).weight,
		decide:  (&initLogs{maxPartitions: maxPartitions}).decide,
		command: func(items []InitLog) Command { return &initLogs{items, maxPartitions} },
		respond: func(results []InitializedLog) any { return &InitDisklessLogResponse{Responses: results} },
	}
}

// weight returns the number of rows that the item writes. An overlong name adds to it, so that the entry is also bounded in bytes.
func (r *InitLog) weight() int64 {
	return 1 + int64(len(r.ProducerStates)) + textWeight(r.TopicName)
}

// initLogs is the log command of init-diskless-log.
type initLogs struct {
	items         []InitLog
	maxPartitions int64
}

func (*initLogs) Op() string { return "init-diskless-log" }

func (c *initLogs) fields() []any { return []any{&c.items, &c.maxPartitions} }

// Apply writes the logs and producer states of the command. Overwriting an unused log also removes its producer states, of which
// there are no more than in the entry that created it.
func (c *initLogs) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyItems(tx, c.items, nowMs, c.decide)
}

// decide checks one item. Its write also creates the topic if that is unknown.
func (c *initLogs) decide(tx *store.ReadTx, r *InitLog, nowMs int64) (decision[InitializedLog], error) {
	result := InitializedLog{r.TopicID, r.Partition, InvalidRequest}
	if r.LogStartOffset < 0 || r.DisklessStartOffset < r.LogStartOffset || r.Partition < 0 || int64(r.Partition) >= c.maxPartitions {
		return decision[InitializedLog]{result: result}, nil
	}
	t, known, err := tx.Topic(r.TopicID)
	if err != nil {
		return decision[InitializedLog]{}, err
	}
	l, exists, err := tx.Log(r.key())
	if err != nil {
		return decision[InitializedLog]{}, err
	}
	if known {
		result.Error, err = r.check(tx, &t, &l, exists)
	} else {
		result.Error, err = r.checkNew(tx)
	}
	if err != nil || result.Error != None {
		return decision[InitializedLog]{result: result}, err
	}
	return decision[InitializedLog]{result, func(tx *store.WriteTx) error {
		if !known {
			if err := putTopic(tx, r.TopicID, newTopic(r.TopicName, nil, nowMs)); err != nil {
				return err
			}
		}
		return r.write(tx, &l, exists, nowMs)
	}}, nil
}

// key returns the store's key of the log.
func (r *InitLog) key() store.LogKey { return store.LogKey{Topic: r.TopicID, Partition: r.Partition} }

// checkNew returns None if the topic, which does not exist yet, may be created with this log.
func (r *InitLog) checkNew(tx *store.ReadTx) (Code, error) {
	rejection, err := checkNewTopic(tx, r.TopicID, r.TopicName)
	if rejection != nil {
		return rejection.Code, nil
	}
	return None, err
}

// check returns None if the log of an existing topic may be initialized: either it does not exist, or it has never been used. If
// brokers hold replicas or a classic prefix of the partition, only register-partitions or commit-seal may create its log.
func (r *InitLog) check(tx *store.ReadTx, t *store.Topic, l *store.Log, exists bool) (Code, error) {
	if t.Deleted {
		return UnknownTopicOrPartition, nil
	}
	_, registered, err := tx.Registration(r.key())
	switch {
	case err != nil || registered || t.Name != r.TopicName || t.Origin == store.OriginClassic || t.Origin == store.OriginCopy:
		return InvalidRequest, err
	case !exists:
		return None, nil
	// The log exists but has never been used, so it may be given a later start.
	case l.HighWatermark == 0 && l.DisklessStartOffset == 0 && l.Batches() == 0 && r.DisklessStartOffset > 0:
		return None, nil
	}
	return AlreadyInitialized, nil
}

// write creates the log, or overwrites the unused log l, and stores the producer states. An overwritten log keeps its remote log
// start offset, which is raised to the new log start offset if it is lower.
func (r *InitLog) write(tx *store.WriteTx, l *store.Log, exists bool, nowMs int64) error {
	if !exists {
		if err := tx.CreateLog(r.key(), store.NewLog(r.LogStartOffset, r.DisklessStartOffset)); err != nil {
			return err
		}
		return r.writeProducers(tx, nowMs)
	}
	dropInvalidRemoteStart(&tx.ReadTx, l)
	l.LogStartOffset = r.LogStartOffset
	l.HighWatermark = r.DisklessStartOffset
	l.DisklessStartOffset = r.DisklessStartOffset
	advanceRemoteStart(&tx.ReadTx, l, r.LogStartOffset)
	if err := tx.PutLog(r.key(), *l); err != nil {
		return err
	}
	if _, err := dropProducers(tx, l.ID, math.MaxInt64); err != nil {
		return err
	}
	return r.writeProducers(tx, nowMs)
}

// writeProducers stores, for each producer in the request, the newest batches of its highest epoch.
func (r *InitLog) writeProducers(tx *store.WriteTx, nowMs int64) error {
	l, _, err := tx.Log(r.key())
	if err != nil {
		return err
	}
	return each(r.ProducerStates, func(s ProducerState) error {
		p, known, err := tx.Producer(l.ID, s.ProducerID)
		if err != nil || (known && s.ProducerEpoch < p.Epoch) {
			return err
		}
		if !known || s.ProducerEpoch > p.Epoch {
			p = store.Producer{Epoch: s.ProducerEpoch}
		}
		p.Remember(s.entry())
		p.UpdatedAt = nowMs
		return tx.PutProducer(l.ID, s.ProducerID, p)
	})
}

// dropProducers removes at most limit producer states of a log, and returns how many it removed.
func dropProducers(tx *store.WriteTx, logID uint64, limit int64) (int64, error) {
	ids := rowCollector[int64]{limit: limit}
	if err := tx.ProducersOfLog(logID, func(id int64, _ *store.Producer) bool { return ids.add(id) }); err != nil {
		return 0, err
	}
	return int64(len(ids.rows)), each(ids.rows, func(id int64) error { return tx.DropProducer(logID, id) })
}
