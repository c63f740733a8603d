package group

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

func (h *cluster) describe(version int16, ids ...string) []kmsg.DescribeGroupsResponseGroup {
	r := kmsg.NewPtrDescribeGroupsRequest()
	r.Version, r.Groups = version, ids
	return h.Describe(h.t.Context(), r).Groups
}

// list returns the existing groups with their states.
func (h *cluster) list(states, types []string) (listed []string) {
	h.t.Helper()
	r := kmsg.NewPtrListGroupsRequest()
	r.Version, r.StatesFilter, r.TypesFilter = 5, states, types
	a := h.List(h.t.Context(), r, living)
	require.Zero(h.t, a.ErrorCode)
	for _, g := range a.Groups {
		require.Equal(h.t, "classic", g.GroupType)
		listed = append(listed, g.Group+" "+g.GroupState)
	}
	return listed
}

func (h *cluster) delete(ids ...string) (codes []error) {
	r := kmsg.NewPtrDeleteGroupsRequest()
	r.Groups = ids
	for _, g := range h.Delete(h.t.Context(), r).Groups {
		codes = append(codes, kerr.ErrorForCode(g.ErrorCode))
	}
	return codes
}

// While the group is stable, members are described with their metadata and assignments.
func TestDescribe(t *testing.T) {
	h := newCluster(t)
	a, b := h.consumer(), h.static("b")
	h.gatherMore(a, b)
	h.plane.claim(1, 7, "name")
	h.plane.claim(2, 8, "other")
	all := h.describe(5, "g", "name", "other")
	require.Equal(t, []string{"Stable", "consumer", "range"}, []string{all[0].State, all[0].ProtocolType, all[0].Protocol})
	require.Equal(t, []string{a.id, b.id}, []string{all[0].Members[0].MemberID, all[0].Members[1].MemberID})
	require.Equal(t, "t", string(all[0].Members[0].ProtocolMetadata))
	require.Equal(t, "for "+b.id, string(all[0].Members[1].MemberAssignment))
	require.Equal(t, "b", *all[0].Members[1].InstanceID)
	require.Equal(t, "client", all[0].Members[0].ClientID)
	require.Equal(t, "Dead", all[1].State)
	require.Zero(t, all[1].ErrorCode)
	require.Equal(t, kerr.NotCoordinator.Code, all[2].ErrorCode)
	require.Equal(t, kerr.GroupIDNotFound.Code, h.describe(6, "name")[0].ErrorCode)
	require.Equal(t, kerr.GroupIDNotFound.Code, h.describe(6, "without a row")[0].ErrorCode)

	joins := a.join()
	h.waitJoined(1)
	g := h.describe(5, "g")[0]
	require.Equal(t, "PreparingRebalance", g.State)
	require.Empty(t, g.Members[0].ProtocolMetadata)
	b.joined(b.join())
	a.joined(joins)
	require.Equal(t, "CompletingRebalance", h.describe(5, "g")[0].State)
}

// The list has the groups that this broker coordinates, and the groups without a live coordinator.
func TestList(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	h.plane.claim(1, 7, "name", "offsets")
	h.plane.claim(2, 8, "other")
	h.plane.claim(2, 7, "another's")
	h.plane.claim(11, 7, "nobody's")
	for _, id := range []string{"offsets"} {
		_, each := h.Commit(Commit{Group: id, Generation: -1, Offsets: []ops.CommittedOffset{{TopicID: topic}}})()
		require.Zero(t, each[0])
	}
	h.plane.mu.Lock()
	h.plane.rows["nobody's"].Members, h.plane.rows["nobody's"].ProtocolType = 1, "connect"
	h.plane.mu.Unlock()
	require.Equal(t, []string{"g Stable", "nobody's Stable", "offsets Empty"}, h.list(nil, nil))
	require.Equal(t, []string{"offsets Empty"}, h.list([]string{"dead", " empty"}, []string{"Classic"}))
	require.Empty(t, h.list(nil, []string{"consumer"}))

	for n := range 2*listPageSize + 1 {
		h.plane.claim(1, 7, fmt.Sprintf("n%04d", n))
	}
	h.plane.mu.Lock()
	for _, row := range h.plane.rows {
		row.ProtocolType = "consumer"
	}
	h.plane.mu.Unlock()
	require.Len(t, h.list(nil, nil), 2*listPageSize+1+4)
	h.Leave()
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, h.List(t.Context(), kmsg.NewPtrListGroupsRequest(), nil).ErrorCode)
}

// Groups without members can be deleted, and are gone then.
func TestDelete(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	h.plane.claim(1, 7, "name", "offsets")
	h.plane.claim(2, 8, "other")
	h.Commit(Commit{Group: "offsets", Generation: -1, Offsets: []ops.CommittedOffset{{TopicID: topic}}})()
	require.Equal(t, []error{kerr.NonEmptyGroup, kerr.GroupIDNotFound, nil, kerr.NotCoordinator, kerr.GroupIDNotFound},
		h.delete("g", "name", "offsets", "other", "without a row"))
	require.NoError(t, a.leave())
	require.Equal(t, []error{nil}, h.delete("g"), "also when it has just become empty")
	require.Equal(t, []error{kerr.GroupIDNotFound}, h.delete("g"))
	require.Equal(t, kerr.NotCoordinator.Code, receive(t, h.consumer().join()).ErrorCode, "its coordinator must be found again")
}

// Offsets can be deleted for topics that no member reads.
func TestDeleteOffsets(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	says := kmsg.NewConsumerMemberMetadata()
	says.Topics = []string{"read"}
	a.metadata = string(says.AppendTo(nil))
	h.gather(a)
	require.NoError(t, a.commit(1)())
	offsets := []Offset{{"read", ops.LogRef{TopicID: missingTopic}}, {"other", ops.LogRef{TopicID: topic}}}
	code, each := h.DeleteOffsets(t.Context(), "g", offsets)
	require.Zero(t, code)
	require.Equal(t, []int16{kerr.GroupSubscribedToTopic.Code, 0}, each)
	require.EqualValues(t, -1, h.plane.offset("g", 0))

	a.metadata = "?"
	h.gather(a)
	_, each = h.DeleteOffsets(t.Context(), "g", offsets)
	require.Equal(t, kerr.GroupSubscribedToTopic.Code, each[1], "nobody knows what it reads")

	h.plane.claim(1, 7, "name")
	code, _ = h.DeleteOffsets(t.Context(), "name", offsets)
	require.Equal(t, kerr.GroupIDNotFound.Code, code)
	h.plane.claim(2, 7, "g")
	require.NoError(t, a.leave())
	h.eventually("it is lost", func() bool { return h.groups() == 1 })
	code, _ = h.DeleteOffsets(t.Context(), "g", offsets)
	require.Equal(t, kerr.NotCoordinator.Code, code)
}
