package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// minProduceTimeout is for producers that send no timeout, but still expect their records to be stored.
	minProduceTimeout = 5 * time.Second
	// unacknowledgedTimeout is the least for acks=0. Such a producer never retries, so a batch that times out is lost.
	unacknowledgedTimeout = time.Minute
	// maxProduceTimeout bounds how long one producer can have an upload retried, since later objects wait for it.
	maxProduceTimeout = 2 * time.Minute
	// dismissWithin is far more than an inline commit takes.
	dismissWithin = 2 * time.Second
	// maxExplained bounds the errors of a response that have a message, which may be much larger than the batch was.
	maxExplained = 100
	// produceAbortable is the only version of Produce that is told TRANSACTION_ABORTABLE.
	produceAbortable = 11
	// produceAddsPartition is the first one that belongs to transaction version 2 (KIP-890).
	produceAddsPartition = 12
)

// produce validates the batches of a request, and responds when each of them is committed or has failed.
func (b *Broker) produce(ctx context.Context, c *call, r *kmsg.ProduceRequest) func() kmsg.Response {
	timeout := min(max(time.Duration(r.TimeoutMillis)*time.Millisecond, minProduceTimeout), maxProduceTimeout)
	if r.Acks == 0 {
		timeout = max(timeout, unacknowledgedTimeout)
	}
	p := &produceCall{broker: b, call: c, request: r, response: kmsg.NewPtrProduceResponse(), deadline: time.Now().Add(timeout)}
	if q, limited := b.quotas.Produce.Find(c.quotaClient()); limited && !c.conn.isOwn() {
		// With acks=0 the mute alone holds the client back.
		p.response.ThrottleMillis = b.charge(c, kmsg.Produce, q, c.size)
	}
	p.inDrain = b.isDraining()
	p.purges = c.needs(clientlib.GuardPurges)
	p.client = b.trafficClient(ctx, c, "")
	p.rejection = p.checkTransaction()
	p.updateRedirects(ctx)
	var schemaResults []*kmsg.ProduceResponseTopicPartition
	p.response.Topics = make([]kmsg.ProduceResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &p.response.Topics[i]
		topic.Topic = asked.Topic
		topic.TopicID = asked.TopicID
		topic.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			result := &topic.Partitions[j]
			*result = kmsg.NewProduceResponseTopicPartition()
			result.Partition = asked.Partitions[j].Partition
			batch, problem := p.validate(ctx, asked, &asked.Partitions[j], result)
			firstInLine := p.noteSequence(asked, &asked.Partitions[j])
			switch {
			case problem == nil:
				batch.FirstInLine = firstInLine
				if batch.Topic == topicname.Schemas {
					schemaResults = append(schemaResults, result)
				}
				p.accept(batch, result)
			case problem.code == kerr.MessageTooLarge.Code:
				p.rejectUnlessStored(ctx, asked, &asked.Partitions[j], result, problem)
			default:
				p.reject(asked, result, problem)
			}
		}
	}
	p.forwardToSource(ctx)
	p.bindToTransaction(ctx)
	if delay := b.writer.Add(&c.conn.sender, p.batches); delay > 0 {
		c.conn.mutedUntil = time.Now().Add(delay)
	}
	respond := p.respond
	if r.Acks == 0 && b.isOutOfService() {
		respond = p.dismiss()
	}
	if len(schemaResults) == 0 {
		return respond
	}
	return func() kmsg.Response {
		response := respond()
		for _, result := range schemaResults {
			c.auditSchemaRecords(result)
		}
		return response
	}
}

// dismiss is respond for a producer with acks=0 at a broker that is out of service. Only the end of its connection makes it ask for
// metadata. That comes once its records are stored, and loses none in transit. But if the broker has lost the control plane too, the
// producer must not go on sending here.
func (p *produceCall) dismiss() func() kmsg.Response {
	p.call.conn.Disconnect()
	stuck := time.AfterFunc(dismissWithin, p.call.conn.Close)
	return func() kmsg.Response {
		defer stuck.Stop()
		return p.respond()
	}
}

// checkTransaction checks the transactional ID. As in Kafka, it matters only if a batch is transactional.
func (p *produceCall) checkTransaction() *batchError {
	switch id := p.request.TransactionID; {
	case id == nil:
	case !hasTransactionalBatch(p.request):
	case !p.call.mayTransaction(*id):
		return &batchError{code: transactionDenied}
	case !ops.ValidTransactionalID(*id):
		return rejectBatch(kerr.InvalidRequest, "a transactional ID must be 1 to %d bytes of UTF-8", ops.MaxTransactionalIDBytes)
	}
	return nil
}

func hasTransactionalBatch(r *kmsg.ProduceRequest) bool {
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			if b, problem := onlyBatch(r.Topics[i].Partitions[j].Records); problem == nil && b.OfTransaction() && !b.IsControl() {
				return true
			}
		}
	}
	return false
}

// validate checks the batch of one partition. If it belongs to another broker, result names that one.
func (p *produceCall) validate(ctx context.Context, topic *kmsg.ProduceRequestTopic, sent *kmsg.ProduceRequestTopicPartition,
	result *kmsg.ProduceResponseTopicPartition) (*write.Batch, *batchError) {
	b := p.broker
	now := time.Now()
	switch {
	case p.rejection != nil:
		return nil, p.rejection
	case b.isOutOfService() && p.request.Acks != 0: // with acks=0 nobody would send the batch again
		return nil, &batchError{code: kerr.NotLeaderForPartition.Code}
	case now.After(p.deadline) || ctx.Err() != nil: // small batches can take long to decompress
		return nil, &batchError{code: kerr.RequestTimedOut.Code}
	}
	info, code := b.partition(ctx, p.call, topic.Topic, store.TopicID(topic.TopicID), sent.Partition)
	if info == nil {
		return nil, &batchError{code: code}
	}
	batch, problem := p.validateForTopic(ctx, info, sent, result, now)
	if problem != nil {
		problem.topic = info.TopicName
		p.rejectedTopics = append(p.rejectedTopics, info)
	}
	return batch, problem
}

// validateForTopic is the part of validate that follows once the producer may write to the partition.
func (p *produceCall) validateForTopic(ctx context.Context, info *ops.TopicInfo, sent *kmsg.ProduceRequestTopicPartition,
	result *kmsg.ProduceResponseTopicPartition, now time.Time) (*write.Batch, *batchError) {
	b := p.broker
	if info.OffsetsFeed {
		return nil, rejectBatch(kerr.InvalidTopicException, "%s is an internal topic, and read-only", info.TopicName)
	}
	if err := b.readOnly(); err != nil {
		return nil, rejectBatch(kerr.PolicyViolation, "%v", err)
	}
	if acks := p.request.Acks; acks < -1 || acks > 1 {
		return nil, rejectBatch(kerr.InvalidRequiredAcks, "acks must be 0, 1 or all, not %d", acks)
	}
	info = b.migrations.AwaitSwitch(ctx, info)
	limits := b.config.recordLimits(info.Config)
	limits.needsKeys = info.CompactedSince != 0
	schemas := p.schemaCheck(info)
	if schemas != nil {
		limits.inspection = &schemas.Inspection
	}
	checked, problem := limits.checkBatch(sent.Records, p.request.Version, now)
	if problem == nil && schemas != nil {
		problem = settleSchemas(ctx, &p.schemas, schemas, checked.Batch)
	}
	if problem != nil {
		return nil, problem
	}
	if p.shouldRedirect(info, sent.Partition, checked.Batch) {
		b.metrics.produceRedirects.Inc()
		p.nameLeader(ctx, info, result)
		return nil, &batchError{code: kerr.NotLeaderForPartition.Code}
	}
	batch := &write.Batch{
		Log:        ops.LogRef{TopicID: info.TopicID, Partition: sent.Partition},
		Records:    checked.Batch,
		Lease:      p.call.lease,
		SentBytes:  len(checked.Batch),
		ClientID:   p.call.clientID,
		Topic:      info.TopicName,
		AppendTime: limits.appendTime,
		Latency:    ops.LatencyOf(info.Config),
		Deadline:   p.deadline,
		Forwarded:  !info.Migration.AcceptsWrites(),
	}
	batch.Unacknowledged = p.request.Acks == 0
	if batch.Forwarded && p.call.conn.isOwn() {
		return nil, rejectBatch(kerr.PolicyViolation, "the topic is being migrated")
	}
	if batch.Forwarded {
		if err := b.migrations.CheckForward(info, batch.Records); err != nil {
			return nil, rejectBatch(kerr.NotEnoughReplicas, "%v", err)
		}
		return batch, nil
	}
	if batch.Records, problem = p.recompress(ctx, checked, info.Config, limits.maxBytes); problem != nil {
		return nil, problem
	}
	if &batch.Records[0] == &sent.Records[0] { // it was not recompressed
		batch.Frame = p.call.frame
	}
	if batch.Records.OfTransaction() {
		return p.inTransaction(batch)
	}
	return batch, nil
}

// inTransaction completes a transactional batch. Its commit checks it against the transaction.
func (p *produceCall) inTransaction(batch *write.Batch) (*write.Batch, *batchError) {
	switch {
	case p.request.TransactionID == nil:
		return nil, rejectBatch(kerr.TransactionalIDAuthorizationFailed, "a transactional record batch requires a transactional ID")
	case batch.Records.ProducerID() < 0:
		return nil, rejectBatch(kerr.InvalidProducerIDMapping, "a transactional record batch requires a producer ID")
	case batch.Records.ProducerEpoch() < 0:
		return nil, rejectBatch(kerr.InvalidProducerEpoch, "a transactional record batch requires a producer epoch")
	}
	batch.TransactionalID = *p.request.TransactionID
	batch.AddsPartition = p.request.Version >= produceAddsPartition
	return batch, nil
}

// forwardToSource passes the batches of topics that are being migrated to the cluster that still assigns their offsets.
func (p *produceCall) forwardToSource(ctx context.Context) {
	if len(p.forwarded) == 0 {
		return
	}
	conn := p.call.conn
	if conn.upstream == nil {
		conn.upstream = p.broker.migrations.NewProducer(p.call.clientID)
	}
	conn.upstream.Add(ctx, p.forwarded)
}

// failBatches responds to accepted batches instead of writing them.
func failBatches(batches []*write.Batch, e *kerr.Error) {
	for _, batch := range batches {
		batch.Done(write.Result{Code: e.Code, BaseOffset: -1, LogStartOffset: -1, LogAppendTime: -1})
	}
}

func (p *produceCall) accept(batch *write.Batch, result *kmsg.ProduceResponseTopicPartition) {
	p.call.auditUse(access.AuditWrite, batch.Topic)
	p.pending.Add(1)
	p.mayNotRetry = p.mayNotRetry || batch.Records.ProducerID() < 0
	records := int(batch.Records.Count())
	batch.Done = func(r write.Result) {
		p.broker.topics.Invalidate(batch.Log.TopicID, r.Code)
		if r.Code == 0 {
			p.broker.meter.Produced(p.client, batch.Log.TopicID, batch.SentBytes, len(batch.Records), r.LoggedBytes)
			p.broker.byTopic.Produced(batch.Topic, batch.SentBytes, records)
			if !r.Duplicate {
				p.broker.holder.Produced(batch.Log, r.BaseOffset+int64(records))
			}
		}
		if r.Code == kerr.InvalidTxnState.Code && batch.TransactionalID != "" && p.request.Version == produceAbortable {
			r.Code = kerr.TransactionAbortable.Code
		}
		if r.Duplicate && p.purges && batch.TransactionalID != "" {
			p.duplicates.add(duplicateBatch{batch.Log, result, r.Differs})
		}
		result.ErrorCode = r.Code
		result.BaseOffset = r.BaseOffset
		result.LogStartOffset = r.LogStartOffset
		result.LogAppendTime = r.LogAppendTime
		p.pending.Done()
	}
	if batch.Forwarded {
		p.forwarded = append(p.forwarded, batch)
	} else {
		p.batches = append(p.batches, batch)
	}
}

func (p *produceCall) reject(topic *kmsg.ProduceRequestTopic, result *kmsg.ProduceResponseTopicPartition, problem *batchError) {
	p.broker.countRejection(problem)
	result.ErrorCode = problem.code
	result.BaseOffset = -1
	if problem.reason == "" || p.explained == maxExplained {
		return
	}
	p.explained++
	result.ErrorMessage = &problem.reason
	result.ErrorRecords = problem.records
	p.warn("kafka: rejected a record batch", topic.Topic, topic.TopicID, result)
}

// respond waits for all results. A producer with acks=0 hears of an error only by the end of its connection,
// after which it asks for metadata.
func (p *produceCall) respond() kmsg.Response {
	p.retryOutdated()
	p.pending.Wait()
	p.resolveOversized()
	p.rejectFalseDuplicates()
	p.withholdRetries()
	if len(p.forwarded) > 0 {
		p.response.ThrottleMillis = max(p.response.ThrottleMillis, p.call.conn.upstream.TakeThrottle())
	} else { // a forwarded batch that has timed out may still be sent
		p.call.frame.Release()
	}
	if p.mayNotRetry && p.broker.isDraining() {
		p.moveByDisconnect()
	}
	if p.request.Acks != 0 {
		p.pace()
		return p.response
	}
	for i := range p.response.Topics {
		topic := &p.response.Topics[i]
		for j := range topic.Partitions {
			if topic.Partitions[j].ErrorCode != 0 {
				p.warn("kafka: records with acks=0 were not stored; closing the connection",
					topic.Topic, topic.TopicID, &topic.Partitions[j])
				p.call.conn.Close()
				return nil
			}
		}
	}
	return nil
}

// pace moves a producer's next requests to the end of the commit interval. Unlike a quota, that mutes no connection. A transactional
// producer is left alone, because its EndTxn would wait too.
func (p *produceCall) pace() {
	isPlain := p.request.TransactionID == nil && len(p.forwarded) == 0
	isWanted := p.broker.config.PaceProducers && p.call.needs(clientlib.Pace)
	if isPlain && isWanted {
		pause := p.broker.writer.Pace(&p.call.conn.sender)
		p.response.ThrottleMillis = max(p.response.ThrottleMillis, int32(pause.Milliseconds()))
	}
}

// maxLoggedName is the length of the longest legal topic name; a client may send any.
const maxLoggedName = 249

// warn logs each kind of error once in a while, whichever clients cause it.
func (p *produceCall) warn(line, topic string, id store.TopicID, result *kmsg.ProduceResponseTopicPartition) {
	name := kerr.TypedErrorForCode(result.ErrorCode).Message
	p.broker.produceErrors.Say(line+name, func() {
		if topic == "" {
			topic = p.nameOf(id)
		}
		p.broker.logger.Warn(line, "client", p.call.conn.RemoteAddr().String(), "topic", topic[:min(len(topic), maxLoggedName)],
			"partition", result.Partition, "error", name, "reason", text(result.ErrorMessage))
	})
}

// nameOf returns the name of a topic that the request gives by its ID, or that ID if the topic was not found.
func (p *produceCall) nameOf(id store.TopicID) string {
	for _, batch := range p.batches {
		if batch.Log.TopicID == id {
			return batch.Topic
		}
	}
	for _, topic := range p.rejectedTopics {
		if topic.TopicID == id {
			return topic.TopicName
		}
	}
	return id.String()
}
