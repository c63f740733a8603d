package group

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// transcript asks, and writes down what is asked and answered.
type transcript struct {
	t     *testing.T
	ask   func(kmsg.Request) kmsg.Response
	text  strings.Builder
	group string
	names map[string]string // of members' ids, which are different each time
}

func (a *transcript) scene(name string) {
	a.group, a.names = "g-"+name, map[string]string{}
	fmt.Fprintf(&a.text, "== %s\n", name)
	a.find()
}

// find waits for the group's coordinator.
func (a *transcript) find() {
	find, describe := kmsg.NewPtrFindCoordinatorRequest(), kmsg.NewPtrDescribeGroupsRequest()
	find.Version, find.CoordinatorKey, describe.Groups = 3, a.group, []string{a.group}
	require.Eventually(a.t, func() bool {
		return a.ask(find).(*kmsg.FindCoordinatorResponse).ErrorCode == 0 &&
			a.ask(describe).(*kmsg.DescribeGroupsResponse).Groups[0].ErrorCode == 0
	}, time.Minute, time.Millisecond)
}

var memberID = regexp.MustCompile(`\b(c|i\d)-[0-9A-Za-z-]{20,}`)

// write has a message without what is different each time.
func (a *transcript) write(prefix string, m any) {
	fmt.Fprintf(&a.text, "%s %s\n", prefix, a.json(a.fieldsOf(reflect.ValueOf(m))))
}

func (a *transcript) json(v any) string {
	text, err := json.Marshal(v)
	require.NoError(a.t, err)
	escaped := strings.ReplaceAll(string(text), "\ufffd", `\ufffd`) // the replacement for invalid UTF-8, as the recorded file spells it
	return memberID.ReplaceAllStringFunc(escaped, func(id string) string {
		if a.names[id] == "" {
			a.names[id] = fmt.Sprint("m", len(a.names)+1)
		}
		return a.names[id]
	})
}

// fieldsOf is a message as JSON has it, without fields that say nothing. Bytes are text, and
// members and groups are sorted.
func (a *transcript) fieldsOf(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Pointer:
		return a.fieldsOf(v.Elem())
	case reflect.Slice:
		if b, ok := v.Interface().([]byte); ok {
			return string(b)
		}
		all := []any{}
		for i := range v.Len() {
			all = append(all, a.fieldsOf(v.Index(i)))
		}
		if v.Type().Elem().Kind() == reflect.Struct {
			slices.SortFunc(all, func(x, y any) int { return strings.Compare(a.json(x), a.json(y)) })
		}
		return all
	case reflect.Struct:
		all := map[string]any{}
		for i := range v.NumField() {
			name, f := v.Type().Field(i).Name, v.Field(i)
			switch {
			case name == "UnknownTags" || name == "ThrottleMillis" || f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0:
			case name == "ErrorCode":
				all[name] = kerr.TypedErrorForCode(int16(f.Int())).Message
			default:
				all[name] = a.fieldsOf(f)
			}
		}
		return all
	}
	return v.Interface()
}

func (a *transcript) say(r kmsg.Request) kmsg.Response {
	a.write(">", r)
	answer := a.ask(r)
	a.write("<", answer)
	return answer
}

// begin asks what is answered later: the returned function waits for that.
func (a *transcript) begin(r kmsg.Request) func() {
	a.write("> (later)", r)
	answered := make(chan kmsg.Response, 1)
	go func() { answered <- a.ask(r) }()
	return func() { a.write("< (at last)", receive(a.t, answered)) }
}

// until sends heartbeats until they are answered so.
func (a *transcript) until(member string, generation int32, e *kerr.Error) {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 4, a.group, member, generation
	require.Eventually(a.t, func() bool { return a.ask(r).(*kmsg.HeartbeatResponse).ErrorCode == e.Code }, time.Minute, time.Millisecond)
}

func (a *transcript) joinRequest(id string, version int16, change func(*kmsg.JoinGroupRequest)) *kmsg.JoinGroupRequest {
	says := kmsg.NewConsumerMemberMetadata()
	says.Topics = []string{"t"}
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.MemberID, r.ProtocolType = version, a.group, id, "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 30000, 60000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: says.AppendTo(nil)}}
	if change != nil {
		change(r)
	}
	return r
}

func (a *transcript) join(id string, version int16) (member string) {
	return a.member(a.say(a.joinRequest(id, version, nil)))
}

func (a *transcript) member(r kmsg.Response) string { return r.(*kmsg.JoinGroupResponse).MemberID }

func (a *transcript) syncRequest(id string, generation int32, assigned ...string) *kmsg.SyncGroupRequest {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version = 5
	r.Group = a.group
	r.MemberID = id
	r.Generation = generation
	r.ProtocolType = new("consumer")
	r.Protocol = new("range")
	for i, m := range assigned {
		r.GroupAssignment = append(r.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: m, MemberAssignment: fmt.Append(nil, "part ", i)})
	}
	return r
}

func (a *transcript) sync(id string, generation int32) { a.say(a.syncRequest(id, generation)) }

func (a *transcript) heartbeat(id string, generation int32) {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 4, a.group, id, generation
	a.say(r)
}

func (a *transcript) leave(version int16, ids ...string) {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group, r.MemberID = version, a.group, ids[0]
	if version >= 3 {
		r.MemberID = ""
		for _, id := range ids {
			r.Members = append(r.Members, kmsg.LeaveGroupRequestMember{MemberID: id})
		}
	}
	a.say(r)
}

func (a *transcript) commitRequest(
	id string, generation int32, offset int64, change func(*kmsg.OffsetCommitRequest),
) *kmsg.OffsetCommitRequest {
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic, topic.Partitions = "t", []kmsg.OffsetCommitRequestTopicPartition{p}
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.MemberID, r.Generation, r.Topics = 8, a.group, id, generation, []kmsg.OffsetCommitRequestTopic{topic}
	if change != nil {
		change(r)
	}
	return r
}

func (a *transcript) commit(id string, generation int32, offset int64) {
	a.say(a.commitRequest(id, generation, offset, nil))
}

func (a *transcript) describe(version int16) {
	r := kmsg.NewPtrDescribeGroupsRequest()
	r.Version, r.Groups = version, []string{a.group}
	a.say(r)
}

func (a *transcript) delete() {
	r := kmsg.NewPtrDeleteGroupsRequest()
	r.Version, r.Groups = 2, []string{a.group}
	a.say(r)
}

func (a *transcript) deleteOffsets(topics ...string) {
	r := kmsg.NewPtrOffsetDeleteRequest()
	r.Group = a.group
	for _, name := range topics {
		r.Topics = append(r.Topics, kmsg.OffsetDeleteRequestTopic{Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}})
	}
	a.say(r)
}

// askPeer sends each request to a Kafka over a new connection. That Kafka has topics t and u.
func askPeer(t *testing.T, addr string) func(kmsg.Request) kmsg.Response {
	ask := func(r kmsg.Request) kmsg.Response {
		conn, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, r, 1))
		require.NoError(t, err)
		size := make([]byte, 4)
		_, err = io.ReadFull(conn, size)
		require.NoError(t, err)
		body := make([]byte, binary.BigEndian.Uint32(size))
		_, err = io.ReadFull(conn, body)
		require.NoError(t, err)
		in := kbin.Reader{Src: body[4:]}
		if r.IsFlexible() {
			kmsg.SkipTags(&in)
		}
		answer := r.ResponseKind()
		answer.SetVersion(r.GetVersion())
		require.NoError(t, answer.ReadFrom(in.Src))
		return answer
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 5, 10000
	for _, name := range []string{"t", "u"} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
		create.Topics = append(create.Topics, topic)
	}
	ask(create)
	return ask
}

// answer passes a request to the coordinator as a broker would, with topics t and u.
func (h *cluster) answer(r kmsg.Request) kmsg.Response {
	ctx, client := context.Background(), Client{"c", "/127.0.0.1"}
	var answer kmsg.Response
	switch r := r.(type) {
	case *kmsg.FindCoordinatorRequest:
		h.plane.claim(1, 7, r.CoordinatorKey)
		answer = kmsg.NewPtrFindCoordinatorResponse()
	case *kmsg.JoinGroupRequest:
		answer = h.Join(ctx, client, r)
	case *kmsg.SyncGroupRequest:
		answer = h.Sync(ctx, r)
	case *kmsg.HeartbeatRequest:
		answer = h.Heartbeat(ctx, r)
	case *kmsg.LeaveGroupRequest:
		answer = h.LeaveGroup(ctx, r)
	case *kmsg.DescribeGroupsRequest:
		answer = h.Describe(ctx, r)
	case *kmsg.ListGroupsRequest:
		answer = h.List(ctx, r, func(int32, int64) bool { return true })
	case *kmsg.DeleteGroupsRequest:
		answer = h.Delete(ctx, r)
	case *kmsg.OffsetCommitRequest:
		answer = h.commitAnswer(r)
	case *kmsg.OffsetDeleteRequest:
		answer = h.offsetDeleteAnswer(ctx, r)
	default:
		h.t.Fatalf("%T", r)
	}
	answer.SetVersion(r.GetVersion()) // a client sees what the version has
	seen := r.ResponseKind()
	seen.SetVersion(r.GetVersion())
	if err := seen.ReadFrom(answer.AppendTo(nil)); err != nil {
		h.t.Error(err)
	}
	return seen
}

func (h *cluster) commitAnswer(r *kmsg.OffsetCommitRequest) kmsg.Response {
	c := Commit{WithoutEpoch: r.Version < 9, Group: r.Group, Member: r.MemberID, Generation: r.Generation}
	asked := r.Topics[0]
	o := ops.CommittedOffset{TopicID: topic, Partition: asked.Partitions[0].Partition, Offset: asked.Partitions[0].Offset, LeaderEpoch: -1}
	if asked.Partitions[0].Metadata != nil {
		o.Metadata = *asked.Partitions[0].Metadata
	}
	if asked.Topic == "missing" {
		o.TopicID = missingTopic
	}
	c.Offsets = []ops.CommittedOffset{o}
	code, each := h.Commit(c)()
	if code == 0 {
		code = each[0]
	}
	answer := kmsg.NewPtrOffsetCommitResponse()
	answer.Topics = []kmsg.OffsetCommitResponseTopic{{
		Topic: asked.Topic, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: code}},
	}}
	return answer
}

func (h *cluster) offsetDeleteAnswer(ctx context.Context, r *kmsg.OffsetDeleteRequest) kmsg.Response {
	var offsets []Offset
	for _, asked := range r.Topics {
		offsets = append(offsets, Offset{asked.Topic, ops.LogRef{TopicID: topic}})
	}
	answer := kmsg.NewPtrOffsetDeleteResponse()
	var each []int16
	if answer.ErrorCode, each = h.DeleteOffsets(ctx, r.Group, offsets); answer.ErrorCode != 0 {
		return answer
	}
	for i, asked := range r.Topics {
		answer.Topics = append(answer.Topics,
			kmsg.OffsetDeleteResponseTopic{Topic: asked.Topic, Partitions: []kmsg.OffsetDeleteResponseTopicPartition{{ErrorCode: each[i]}}})
	}
	return answer
}
