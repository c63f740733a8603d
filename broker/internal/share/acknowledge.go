package share

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// The types of an acknowledgement.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

// firstRenew is the version of both requests that can renew locks.
const firstRenew = 2

// acknowledgementBatch is a range of offsets, with one type for all or one for each.
type acknowledgementBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

// acknowledgement is what a request says of one partition, and what became of it.
type acknowledgement struct {
	log     ops.LogRef
	batches []acknowledgementBatch
	// ledElsewhere says that another broker leads the partition, as far as this one knows.
	ledElsewhere bool
	requestError
	write *write // that stores it; nil if none is needed
}

// acknowledgements are those of one request, in its order. A partition that it names twice has one.
type acknowledgements struct {
	all   []*acknowledgement
	byLog map[ops.LogRef]*acknowledgement
}

func (s *acknowledgements) add(log ops.LogRef, batches ...acknowledgementBatch) {
	if s.byLog == nil {
		s.byLog = map[ops.LogRef]*acknowledgement{}
	}
	a := s.byLog[log]
	if a == nil {
		a = &acknowledgement{log: log}
		s.all = append(s.all, a)
		s.byLog[log] = a
	}
	a.batches = append(a.batches, batches...)
}

// Acknowledge applies a ShareAcknowledge. The function that it returns waits until that is stored.
func (c *Connection) Acknowledge(ctx context.Context, client Client, r *kmsg.ShareAcknowledgeRequest) func() kmsg.Response {
	response := kmsg.NewPtrShareAcknowledgeResponse()
	var acks acknowledgements
	for i := range r.Topics {
		for _, p := range r.Topics[i].Partitions {
			acks.add(ops.LogRef{TopicID: r.Topics[i].TopicID, Partition: p.Partition}, p.AcknowledgementBatches...)
		}
	}
	problem := checkIDs(r.GroupID, r.MemberID)
	if problem.code == 0 && r.ShareSessionEpoch == initialEpoch {
		problem = errorf(kerr.InvalidShareSessionEpoch, "only ShareFetch opens a share session")
	}
	if problem.code == 0 {
		c.holder.validate(ctx, client, &acks, r.Version >= firstRenew && r.IsRenewAck)
		response.AcquisitionLockTimeoutMillis, problem = c.holder.applyRequest(r, &acks)
	}
	response.ErrorCode = problem.code
	response.ErrorMessage = problem.message
	return func() kmsg.Response {
		if problem.code == 0 {
			acks.await(c.gone)
			response.Topics = acks.response()
		}
		return response
	}
}

func (h *Holder) applyRequest(r *kmsg.ShareAcknowledgeRequest, acks *acknowledgements) (lockMillis int32, _ requestError) {
	h.mu.Lock()
	defer h.mu.Unlock()
	m, problem := h.resume(*r.GroupID, *r.MemberID, r.ShareSessionEpoch)
	if m == nil {
		return 0, problem
	}
	m.acknowledge(acks)
	if r.ShareSessionEpoch == finalEpoch {
		m.end()
	}
	return int32(m.group.settings.LockDuration.Milliseconds()), requestError{}
}

// validate gives an error to the partitions that the client may not acknowledge, or whose batches are malformed.
func (h *Holder) validate(ctx context.Context, client Client, acks *acknowledgements, mayRenew bool) {
	if len(acks.all) == 0 {
		return
	}
	leads := h.leadership(h.config.Brokers(ctx))
	for _, a := range acks.all {
		a.requestError = checkBatches(a.batches, mayRenew)
		if a.code != 0 {
			continue
		}
		topic, code := client.Resolve(ctx, "", a.log.TopicID, a.log.Partition)
		a.ledElsewhere = code == 0 && !leads(topic, a.log.Partition)
		a.code = code
	}
}

func checkBatches(batches []acknowledgementBatch, mayRenew bool) requestError {
	previous := int64(-1)
	for _, b := range batches {
		switch types := int64(len(b.AcknowledgeTypes)); {
		case b.FirstOffset <= previous || b.LastOffset < b.FirstOffset || b.LastOffset == noLimit:
			return errorf(kerr.InvalidRequest, "offsets %d to %d: acknowledged ranges must ascend, and must not overlap",
				b.FirstOffset, b.LastOffset)
		case types != 1 && types != b.LastOffset-b.FirstOffset+1:
			return errorf(kerr.InvalidRequest, "offsets %d to %d: AcknowledgeTypes must have one type, or one for each offset",
				b.FirstOffset, b.LastOffset)
		case slices.Min(b.AcknowledgeTypes) < gap || slices.Max(b.AcknowledgeTypes) > renew:
			return errorf(kerr.InvalidRequest, "AcknowledgeTypes must be 0 (gap), 1 (accept), 2 (release), 3 (reject) or 4 (renew)")
		case !mayRenew && slices.Contains(b.AcknowledgeTypes, renew):
			return errorf(kerr.InvalidRequest, "renewing a lock requires IsRenewAck, in version %d or later", firstRenew)
		}
		previous = b.LastOffset
	}
	return requestError{}
}

// acknowledge applies the acknowledgements of each partition together, or not at all.
func (m *member) acknowledge(acks *acknowledgements) {
	writer := &m.group.holder.writer
	stores := false
	for _, a := range acks.all {
		if a.code != 0 || len(a.batches) == 0 {
			continue
		}
		p := m.group.partitions[a.log]
		if a.ledElsewhere && (p == nil || !p.held) {
			a.code = notLeader
			continue
		}
		if p == nil || !p.held {
			a.requestError = errorf(kerr.InvalidRecordState, "the locks of this partition were lost; its records are delivered again")
			continue
		}
		a.requestError = p.checkLocks(m, a.batches)
		if a.code == 0 {
			a.write = p.acknowledge(a.batches)
			stores = stores || a.write != nil
		}
	}
	if stores {
		m.acknowledged = true
		writer.noteRequest()
	}
}

// checkLocks has Kafka's codes. As there, offsets below the start are finished anyway, so they cause no error.
func (p *partition) checkLocks(m *member, batches []acknowledgementBatch) requestError {
	deliveryStart := p.window.deliveryStart()
	for _, b := range batches {
		switch {
		case b.LastOffset >= p.window.end && len(p.window.runs) > 0:
			return errorf(kerr.InvalidRequest, "offset %d is beyond the acquired records", b.LastOffset)
		case !p.window.isAcquiredBy(m, b.FirstOffset, b.LastOffset+1, deliveryStart):
			return errorf(kerr.InvalidRecordState, "the member does not have the locks of offsets %d to %d; they may have expired",
				b.FirstOffset, b.LastOffset)
		case !p.group.settings.Renew && slices.Contains(b.AcknowledgeTypes, renew):
			return errorf(kerr.InvalidRecordState, "the group does not allow renewing locks; set %s to true", groupconfig.ShareRenew.Name)
		}
	}
	return requestError{}
}

// acknowledge returns the write after which the response may be sent.
func (p *partition) acknowledge(batches []acknowledgementBatch) *write {
	expires := time.Now().Add(p.group.settings.LockDuration)
	renewsOnly := true
	changes := false
	eachRange(batches, func(first, next int64, kind int8) {
		runs := p.window.between(first, next)
		for i := range runs {
			if runs[i].state == acquired {
				p.acknowledgeRun(&runs[i], kind, expires)
			}
		}
		if kind != renew {
			renewsOnly = false
			changes = changes || len(runs) > 0
		}
	})
	if renewsOnly {
		p.window.normalize()
		return nil
	}
	if changes {
		p.changed()
		p.offer()
	}
	return cmp.Or(p.unstored, p.inFlight) // also without a change: the start that has passed the offsets may not be stored yet
}

// eachRange calls fn with the offsets from first up to next that have one type.
func eachRange(batches []acknowledgementBatch, fn func(first, next int64, kind int8)) {
	for _, b := range batches {
		first := b.FirstOffset
		kind := b.AcknowledgeTypes[0]
		for i, other := range b.AcknowledgeTypes {
			if other != kind {
				offset := b.FirstOffset + int64(i)
				fn(first, offset, kind)
				first = offset
				kind = other
			}
		}
		fn(first, b.LastOffset+1, kind)
	}
}

func (p *partition) acknowledgeRun(r *run, kind int8, expires time.Time) {
	metrics := p.group.holder.metrics
	records := float64(r.next - r.first)
	switch kind {
	case renew:
		r.expires = expires
		p.expireAt(expires)
	case release:
		p.release(r, metrics.released)
	case accept:
		metrics.accepted.Add(records)
		r.delivery = delivery{state: finished}
	case reject:
		metrics.rejected.Add(records)
		p.giveUp(r, ops.DeadLetterRejected)
	default:
		r.delivery = delivery{state: finished}
	}
}

// await returns when each acknowledgement is stored or has failed, or when the client has left.
func (s *acknowledgements) await(gone <-chan struct{}) {
	for _, a := range s.all {
		if a.write == nil {
			continue
		}
		select {
		case <-a.write.done:
			a.code = a.write.code
		case <-gone:
			a.code = notLeader
		}
	}
}

func (s *acknowledgements) response() (topics []kmsg.ShareAcknowledgeResponseTopic) {
	for _, some := range byTopic(s.all, func(a *acknowledgement) ops.LogRef { return a.log }) {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: some[0].log.TopicID}
		for _, a := range some {
			result := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: a.log.Partition, ErrorCode: a.code, ErrorMessage: a.message}
			result.CurrentLeader.LeaderID = noLeader
			result.CurrentLeader.LeaderEpoch = noLeader
			topic.Partitions = append(topic.Partitions, result)
		}
		topics = append(topics, topic)
	}
	return topics
}
