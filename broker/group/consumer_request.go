package group

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

// heartbeatRequest is a valid ConsumerGroupHeartbeat, with everything that can be computed before the lock is taken.
type heartbeatRequest struct {
	kmsg.ConsumerGroupHeartbeatRequest
	client  Client
	viewer  Viewer
	pattern *pattern
	listed  partition.Set
	known   map[string]catalog.Entry // topics that were looked up for a change of the group's type
	// keepsViewer stores the viewer even if the member has no regular expression.
	keepsViewer bool
	// streams is set only for a StreamsGroupHeartbeat. The field listed then holds tasks instead of partitions.
	streams *streamsRequest
	// continues is the member's join request, if the coordinator sends this heartbeat on the member's behalf.
	continues *heartbeatRequest
}

// newHeartbeatRequest validates a ConsumerGroupHeartbeat, and does the work that needs no lock: compiling the regular expression, sorting
// the topics and the owned partitions, and generating a missing member id. An invalid request gets an error response instead.
func newHeartbeatRequest(
	ctx context.Context, client Client, who Viewer, r *kmsg.ConsumerGroupHeartbeatRequest,
) (*heartbeatRequest, *consumerResponse) {
	if problem := checkHeartbeat(r); problem != "" {
		return nil, heartbeatError(kerr.InvalidRequest.Code, "%s", problem)
	}
	if name := r.ServerAssignor; name != nil && *name != assignor.UniformName && *name != assignor.RangeName {
		return nil, heartbeatError(kerr.UnsupportedAssignor.Code,
			"group.remote.assignor %.100q is unknown; use %s or %s", *name, assignor.UniformName, assignor.RangeName)
	}
	b := &heartbeatRequest{ConsumerGroupHeartbeatRequest: *r, client: client, viewer: who}
	var err error
	if b.pattern, err = compilePattern(ctx, text(r.SubscribedTopicRegex)); err != nil {
		if ctx.Err() != nil {
			return nil, heartbeatError(kerr.CoordinatorNotAvailable.Code, "")
		}
		return nil, heartbeatError(kerr.InvalidRegularExpression.Code, "the subscription is not a valid RE2 expression: %.300s", err)
	}
	if b.MemberID == "" {
		b.MemberID = rand.Text()
	}
	if r.MemberEpoch == joinEpoch {
		// A join may convert a classic group. known then caches the topics that are looked up for the conversion.
		b.known = map[string]catalog.Entry{}
	}
	if len(r.SubscribedTopicNames) > 0 {
		b.SubscribedTopicNames = sortedNames(r.SubscribedTopicNames)
	}
	var listed []partition.Partition
	for _, t := range r.Topics {
		topic := &partition.Topic{ID: t.TopicID}
		for _, number := range t.Partitions {
			listed = append(listed, partition.Partition{Topic: topic, Number: number})
		}
	}
	b.listed = partition.Of(listed)
	return b, nil
}

// checkHeartbeat validates the fields that do not depend on the group. The result describes the problem, or is "".
func checkHeartbeat(r *kmsg.ConsumerGroupHeartbeatRequest) (problem string) {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins := r.MemberEpoch == joinEpoch
	switch {
	// Only a join of version 0 may omit the member id, which the coordinator then generates.
	case blank(&r.MemberID) && (r.Version >= 1 || !joins || r.MemberID != ""):
		return "MemberId must not be empty"
	case !ValidID(r.MemberID):
		return "MemberId must be at most 1024 bytes of UTF-8"
	case blank(&r.Group):
		return "GroupId must not be empty"
	case blank(r.InstanceID):
		return "InstanceId must not be empty; send null for a dynamic member"
	case blank(r.RackID):
		return "RackId must not be empty; send null for no rack"
	case r.MemberEpoch < staticLeaveEpoch:
		return "MemberEpoch must be -2 or higher"
	case r.MemberEpoch == staticLeaveEpoch && r.InstanceID == nil:
		return "InstanceId is required to leave with epoch -2"
	case joins && r.RebalanceTimeoutMillis < 0:
		return "RebalanceTimeoutMs is required to join"
	case joins && (r.Topics == nil || len(r.Topics) > 0):
		return "TopicPartitions must be an empty list to join"
	case joins && r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil:
		return "SubscribedTopicNames or SubscribedTopicRegex is required to join"
	}
	return ""
}

// full reports whether the request has all fields. A client normally omits the fields that have not changed, and sends all fields when it
// joins or after a lost response.
func (b *heartbeatRequest) full() bool {
	if b.streams != nil { // Kafka Streams repeats only the tasks, and sends the other fields in a join
		return b.Topics != nil
	}
	return b.RebalanceTimeoutMillis >= 0 && b.Topics != nil && (b.SubscribedTopicNames != nil || b.SubscribedTopicRegex != nil)
}

// profile returns p with the request's fields applied. A null field keeps its value, but a join starts from an empty profile.
func (b *heartbeatRequest) profile(p profile) profile {
	if b.MemberEpoch == joinEpoch {
		p = profile{ID: b.MemberID}
	}
	set := func(to, from *string) {
		if from != nil {
			*to = *from
		}
	}
	set(&p.Instance, b.InstanceID)
	set(&p.Rack, b.RackID)
	set(&p.Regex, b.SubscribedTopicRegex)
	set(&p.Assignor, b.ServerAssignor)
	if b.RebalanceTimeoutMillis >= 0 {
		p.Rebalance = millis(b.RebalanceTimeoutMillis)
	}
	if b.SubscribedTopicNames != nil {
		p.Topics = b.SubscribedTopicNames
	}
	if b.streams != nil {
		p.Streams = b.streams.profile(p.Streams)
	}
	p.Client = b.client
	// The viewer is stored only for a regex subscription, or in a share group (keepsViewer).
	p.Viewer = Viewer{}
	if p.Regex != "" || b.keepsViewer {
		p.Viewer = b.viewer
	}
	return p
}

// ownership returns the partitions that the request lists as owned. The report is empty if the request omits the list, and complete if the
// request has all fields, as in a join or after a lost response.
func (b *heartbeatRequest) ownership() ownershipReport {
	if b.Topics == nil {
		return ownershipReport{}
	}
	return ownershipReport{complete: b.full(), uses: func(p partition.Partition) bool {
		_, listed := b.listed.Find(p.Log())
		return listed
	}}
}
