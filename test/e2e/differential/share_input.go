package main

import (
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The scripts of share groups that send bad input.

// inOrder calls fn with each case, by name.
func inOrder[T any](cases map[string]T, fn func(what string, c T)) {
	for _, what := range slices.Sorted(maps.Keys(cases)) {
		fn(what, cases[what])
	}
}

func (q *queue) badFetches() {
	q.create(2)
	m := q.join()
	m.fetch("fetching", 10)
	type acked = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	type forgotten = []kmsg.ShareFetchRequestForgottenTopicsData
	inOrder(map[string]func(*shareFetch){
		"no group":          func(r *shareFetch) { r.GroupID = nil },
		"empty group":       func(r *shareFetch) { r.GroupID = new("") },
		"no row":            func(r *shareFetch) { r.GroupID, r.MaxWaitMillis = new(q.prefix+"unused"), 300 },
		"no member":         func(r *shareFetch) { r.MemberID = nil },
		"empty member":      func(r *shareFetch) { r.MemberID = new("") },
		"long member":       func(r *shareFetch) { r.MemberID = new(string(slices.Repeat([]byte("m"), 37))) },
		"unknown session":   func(r *shareFetch) { r.MemberID, r.ShareSessionEpoch = new("stranger"), 1 },
		"closing no one's":  func(r *shareFetch) { r.MemberID, r.ShareSessionEpoch = new("stranger"), -1 },
		"wrong epoch":       func(r *shareFetch) { r.ShareSessionEpoch = 99 },
		"negative epoch":    func(r *shareFetch) { r.ShareSessionEpoch = -2 },
		"unknown topic":     func(r *shareFetch) { r.Topics[0].TopicID = q.id("") },
		"unknown partition": func(r *shareFetch) { r.Topics[0].Partitions[0].Partition = 99 },
		"unknown mode":      func(r *shareFetch) { r.ShareAcquireMode = 2 },
		"no records":        func(r *shareFetch) { r.MaxRecords = 0 },
		"no bytes":          func(r *shareFetch) { r.MaxBytes = 0 },
		"no topics":         func(r *shareFetch) { r.Topics = nil },
		"fetching renewal":  func(r *shareFetch) { r.IsRenewAck = true },
		"forgetting unknown": func(r *shareFetch) {
			r.ForgottenTopicsData = forgotten{{TopicID: q.id(""), Partitions: []int32{7}}}
		},
		"acknowledging at once": func(r *shareFetch) {
			r.Topics[0].Partitions[0].AcknowledgementBatches = acked{{AcknowledgeTypes: []int8{accept}}}
		},
	}, func(what string, spoil func(*shareFetch)) {
		r := m.fetchRequest(10)
		r.ShareSessionEpoch, r.MaxWaitMillis = 0, 10
		spoil(r)
		m.send(what, r)
	})
}

func (q *queue) badAcknowledgements() {
	q.create(5, 5, 5)
	m, other := q.join(), q.join()
	m.fetch("fetching", 1)
	other.fetch("fetching", 1)
	m.ack("accepting", acks(3, 3, accept))
	inOrder(map[string][]ackBatch{
		"nothing":          nil,
		"reversed":         {acks(2, 1, accept)},
		"unordered":        {acks(2, 2, accept), acks(1, 1, accept)},
		"overlapping":      {acks(0, 2, accept), acks(1, 2, accept)},
		"touching":         {acks(0, 1, accept), acks(1, 2, accept)},
		"negative":         {acks(-5, -3, accept)},
		"no type":          {acks(1, 2)},
		"too few types":    {acks(0, 2, accept, accept)},
		"unknown type":     {acks(1, 1, 5)},
		"negative type":    {acks(1, 1, -1)},
		"finished":         {acks(3, 3, accept)},
		"another member's": {acks(0, 0, accept), acks(5, 9, accept)},
		"not acquired":     {acks(10, 14, accept)},
		"endless":          {acks(4, math.MaxInt64-1, accept)},
	}, func(what string, batches []ackBatch) { m.ack(what, batches...) })
	inOrder(map[string]func(*shareAck){
		"no group":          func(r *shareAck) { r.GroupID = nil },
		"another group":     func(r *shareAck) { r.GroupID = new(q.prefix + "unused") },
		"empty member":      func(r *shareAck) { r.MemberID = new("") },
		"unknown session":   func(r *shareAck) { r.MemberID = new("stranger") },
		"opening":           func(r *shareAck) { r.ShareSessionEpoch = 0 },
		"wrong epoch":       func(r *shareAck) { r.ShareSessionEpoch = 99 },
		"unknown partition": func(r *shareAck) { r.Topics[0].Partitions[0].Partition = 99 },
	}, func(what string, spoil func(*shareAck)) {
		r := m.ackRequest(acks(0, 0, accept))
		spoil(r)
		m.send(what, r)
	})
	m.send("in a fetch", m.fetchRequest(1, acks(5, 9, release)))
	m.ack("none of that has changed a lock", acks(0, 2, accept), acks(4, 4, accept))
	m.ack("below the start", acks(0, 4, release))
	last := m.ackRequest(acks(0, 0, accept)) // Kafka fails the request, and yet counts it in the session
	last.Topics[0].TopicID = q.id("")
	m.send("unknown topic", last)
}

// classicGroup makes a group that has only an offset.
func (q *queue) classicGroup() string {
	prepare[kmsg.Response](q, q.commitTo(q.name+"-classic"), nil)
	return q.name + "-classic"
}

func (q *queue) commitTo(group string) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: q.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
	}}}
}

func (q *queue) badHeartbeats() {
	type beat = kmsg.ShareGroupHeartbeatRequest
	q.create()
	m, classic := q.join(), q.classicGroup()
	inOrder(map[string]func(*beat){
		"steady":         func(r *beat) { r.SubscribedTopicNames = nil },
		"empty group":    func(r *beat) { r.GroupID = "" },
		"empty member":   func(r *beat) { r.MemberID = "" },
		"empty rack":     func(r *beat) { r.RackID = new("") },
		"negative epoch": func(r *beat) { r.MemberEpoch = -2 },
		"higher epoch":   func(r *beat) { r.MemberEpoch += 1000 },
		"stranger":       func(r *beat) { r.MemberID = "stranger" },
		"stranger goes":  func(r *beat) { r.MemberID, r.MemberEpoch = "stranger", -1 },
		"no topics":      func(r *beat) { r.MemberEpoch, r.SubscribedTopicNames = 0, nil },
		"empty topics":   func(r *beat) { r.MemberEpoch, r.SubscribedTopicNames = 0, []string{} },
		"missing group":  func(r *beat) { r.GroupID = q.prefix + "unused" },
		"leaves missing": func(r *beat) { r.GroupID, r.MemberEpoch = q.prefix+"unused", -1 },
		"classic group":  func(r *beat) { r.GroupID, r.MemberEpoch = classic, 0 },
	}, func(what string, spoil func(*beat)) {
		r := m.heartbeat()
		spoil(r)
		q.compare(what, r)
	})
	q.compare("with a member", &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{q.name}, IncludeAuthorizedOperations: true})
	q.compare("others", &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{classic, q.prefix + "unused"}})
	q.compare("empty group", &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{""}})
	q.asOtherTypes()
	m.leave()
	q.compare("empty", &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{q.name}})
	q.asOtherTypes()
}

// asOtherTypes sends the requests of other types of groups.
func (q *queue) asOtherTypes() {
	const what = "a share group"
	q.compare(what, q.commitTo(q.name))
	q.compare(what, &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: q.name, MemberEpoch: -1}}})
	q.compare(what, &kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{q.name}})
	q.compare(what, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{q.name}})
	q.compare(what, &heartbeat{Version: 1, Group: q.name, MemberID: "consumer", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{q.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	q.compare(what, &kmsg.JoinGroupRequest{Version: 3, Group: q.name, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}})
	q.compare(what, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"share"}})
}

func (q *queue) administer() {
	q.create(5)
	m, classic, missing := q.join(), q.classicGroup(), q.prefix+"missing"
	forget := func(what, group, topic string) {
		q.compare(what, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group,
			Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}})
	}
	describe := func(what, group, topic string, partitions ...int32) {
		topics := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
		q.compare(what, &kmsg.DescribeShareGroupOffsetsRequest{Version: q.version - 1,
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group, Topics: topics}}})
	}
	m.fetch("fetching", 10)
	m.ack("accepting", acks(0, 4, accept))
	m.line.disconnect() // only then does Kafka drop its copy of the partition, which a reset does not change
	q.compare("with a member", q.reset(q.name, q.name, 0, 1))
	forget("with a member", q.name, q.name)
	q.compare("with a member", &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{q.name}})
	m.leave()
	inOrder(map[string]string{"classic group": classic, "empty group": ""}, func(what, group string) {
		q.compare(what, q.reset(group, q.name, 0, 1))
		forget(what, group, q.name)
		describe(what, group, q.name, 0)
	})
	forget("missing group", missing, q.name)
	describe("missing group", missing, q.name, 0)
	q.compare("unknown topic", q.reset(q.name, missing, 0, 1))
	q.compare("unknown partition", q.reset(q.name, q.name, 99, 1))
	forget("unknown topic", q.name, missing)
	describe("unknown topic", q.name, missing, 0, 1)
	q.compare("resetting", q.reset(q.name, q.name, 0, 2))
	describe("after a reset", q.name, q.name, 0)
	m = q.join()
	m.fetch("after a reset", 10)
	m.leave()
	forget("deleting", q.name, q.name)
	q.offsets("after deleting")
	forget("deleting again", q.name, q.name)
	q.compare("empty", &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{q.name}})
	q.compare("creating", q.reset(q.name+"-new", q.name, 0, 9))
	describe("beyond the end", q.name+"-new", q.name, 0)
	q.badSettings()
}

func (q *queue) badSettings() {
	inOrder(map[string][]string{
		"share.record.lock.duration.ms":    {"14999", "15000", "60000", "60001"},
		"share.delivery.count.limit":       {"1", "2", "10", "11"},
		"share.partition.max.record.locks": {"99", "100", "4000", "4001"},
		"share.auto.offset.reset":          {"none", "by_duration:PT1H", "by_duration:1h", "by_duration:-PT1H", "by_duration"},
		"share.isolation.level":            {"read_committed", "serializable"},
		"share.renew.acknowledge.enable":   {"FALSE", "no"},
		"share.heartbeat.interval.ms":      {"4999", "5000", "15001"},
	}, func(key string, values []string) {
		for _, value := range values {
			r := q.setting(key, value)
			r.ValidateOnly = true
			q.compare(key+"="+value, r)
		}
	})
}
