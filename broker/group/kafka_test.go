package group

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestLikeKafka sends the coordinator the requests that Apache Kafka 4.4.0 was sent, and compares the responses with Kafka's in
// testdata/kafka.txt. With KAFKA_PEER=HOST:PORT of a new Kafka on loopback, the test queries that Kafka, and writes the file.
func TestLikeKafka(t *testing.T) {
	const file = "testdata/kafka.txt"
	asked := &transcript{t: t}
	peer := os.Getenv("KAFKA_PEER")
	if peer != "" {
		asked.ask = askPeer(t, peer)
	} else {
		asked.ask = newCluster(t).answer
	}
	for _, s := range scenes {
		asked.scene(s.name)
		s.play(asked)
	}
	if peer != "" {
		require.NoError(t, os.WriteFile(file, []byte(asked.text.String()), 0o644))
		return
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), asked.text.String())
}

// scenes lists the request sequences. Each scene has its own group, named "g-" plus the scene's name.
var scenes = []struct {
	name string
	play func(*transcript)
}{
	{"nobody", func(a *transcript) {
		a.heartbeat("x", 1)
		a.sync("x", 1)
		a.leave(2, "x")
		a.leave(5, "x", "y")
		a.commit("x", 1, 5)
		a.join("x", 9)
		a.describe(5)
		a.describe(6)
		a.delete()
		a.deleteOffsets("t")
	}},
	{"simple", func(a *transcript) {
		a.commit("", -1, 5)
		a.commit("x", -1, 5)
		a.commit("x", 3, 5)
		a.say(a.commitRequest("", -1, 1, func(r *kmsg.OffsetCommitRequest) { r.Topics[0].Topic = "missing" }))
		a.say(a.commitRequest("", -1, 1, func(r *kmsg.OffsetCommitRequest) {
			r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4097))
		}))
		a.describe(6)
		a.deleteOffsets("t")
		a.delete()
		a.find()
		a.describe(6)
	}},
	{"old", func(a *transcript) { // no id is asked for
		one := a.join("", 3)
		a.say(a.syncRequest(one, 0, one))
		a.leave(1, one)
		a.describe(5)
	}},
	{"one", func(a *transcript) {
		one := a.join("", 9)
		one = a.join(one, 9)
		a.heartbeat(one, 1)
		a.heartbeat(one, 0)
		a.heartbeat("x", 1)
		a.commit(one, 1, 5)
		a.describe(6)
		a.say(a.syncRequest(one, 2, one))
		a.say(a.syncRequest(one, 1, one))
		a.say(a.syncRequest(one, 1))
		a.heartbeat(one, 1)
		a.commit(one, 1, 5)
		a.commit(one, 0, 5)
		a.commit(one, -1, 5)
		a.commit("", -1, 5)
		a.commit("", 1, 5)
		a.describe(6)
		a.delete()
		a.deleteOffsets("t", "u")
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" }))
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = "other" }))
		one = a.join(one, 9) // it leads: a new generation
		a.say(a.syncRequest(one, 2, one))
		a.leave(5, one, "x")
		a.heartbeat(one, 2)
		a.join(one, 9)
		a.describe(6)
		a.deleteOffsets("t")
		a.delete()
	}},
	{"two", func(a *transcript) {
		one := a.join("", 9)
		one = a.join(one, 9)
		a.say(a.syncRequest(one, 1, one))
		two := a.join("", 9)
		joins := a.begin(a.joinRequest(two, 9, nil))
		a.until(one, 1, kerr.RebalanceInProgress)
		a.say(a.syncRequest(one, 1))
		a.commit(one, 1, 6)
		a.describe(6)
		one = a.join(one, 9)
		joins()
		a.describe(6)
		a.heartbeat(two, 2)
		a.commit(two, 2, 6)
		a.join(two, 9) // nothing new
		syncs := a.begin(a.syncRequest(two, 2))
		a.say(a.syncRequest(one, 2, one, two))
		syncs()
		a.join(two, 9)
		a.say(a.syncRequest(two, 2))
		a.leave(5, one)
		a.heartbeat(two, 2)
		two = a.join(two, 9)
		a.leave(5, two)
	}},
	{"static", func(a *transcript) {
		static := func(id string, version int16, instance string) *kmsg.JoinGroupRequest {
			return a.joinRequest(id, version, func(r *kmsg.JoinGroupRequest) { r.InstanceID = &instance })
		}
		one := a.member(a.say(static("", 9, "i1")))
		a.say(a.syncRequest(one, 1, one))
		again := a.member(a.say(static("", 9, "i1")))
		a.say(a.syncRequest(again, 1))
		a.heartbeat(one, 1)
		a.say(static(one, 9, "i1"))
		old := a.member(a.say(static("", 8, "i1")))
		a.say(a.syncRequest(old, 1))
		a.say(static("", 5, "i1"))
		a.describe(6)
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Version, r.Group = 5, a.group
		r.Members = []kmsg.LeaveGroupRequestMember{
			{MemberID: one, InstanceID: new("i1")}, {InstanceID: new("i2")}, {InstanceID: new("i1")},
		}
		a.say(r)
		a.describe(6)
	}},
	{"list", func(a *transcript) {
		for _, filter := range [][2][]string{
			{nil, nil}, {{"Empty"}, nil}, {{"stable", "preparingrebalance"}, {"Classic"}}, {nil, {"consumer"}}, {{"none"}, nil},
		} {
			r := kmsg.NewPtrListGroupsRequest()
			r.Version, r.StatesFilter, r.TypesFilter = 5, filter[0], filter[1]
			a.say(r)
		}
	}},
	{"strange", func(a *transcript) { // after the list: Kafka makes a group of each attempt
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.Protocols = nil }))
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "" }))
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.Group = "" }))
		a.say(a.joinRequest("", 9, func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1 }))
		a.say(a.joinRequest("x", 9, func(r *kmsg.JoinGroupRequest) { r.InstanceID = new("i1") }))
		a.say(a.joinRequest("", 5, nil))
		a.say(a.joinRequest("", 7, nil))
	}},
}
