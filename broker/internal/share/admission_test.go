package share

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
)

// idleHolder has no control plane, and does nothing in the background.
func idleHolder(maxSessions int) *Holder {
	h := New(nil, nil, Config{MaxSessions: maxSessions})
	h.Close()
	return h
}

// openAll tries to open so many sessions, and returns how many it got.
func openAll(h *Holder, peer Peer, groupID string, sessions, partitions int) (opened int) {
	request := &kmsg.ShareFetchRequest{Topics: make([]kmsg.ShareFetchRequestTopic, 1)}
	for p := range int32(partitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	for i := range sessions {
		m, _ := h.NewConnection(nil).open(groupID, fmt.Sprint(peer, i), peer)
		if m.update(request).code == 0 {
			opened++
		}
	}
	return opened
}

func at(host string) Peer { return Peer{Client: group.Client{ID: "kgo", Host: host}} }

func TestFullBrokerDividesItsSessionsByClientAndThenByGroup(t *testing.T) {
	h := idleHolder(12)
	require.Equal(t, 12, openAll(h, at("a"), "first", 20, 0))
	require.Equal(t, 6, openAll(h, at("b"), "second", 20, 0))
	require.Equal(t, 3, openAll(h, at("b"), "third", 20, 0), "more groups give a client no more")
	require.Len(t, h.groups["first"].members, 6)
	user := at("b")
	user.User.Name = "ada"
	require.Equal(t, 4, openAll(h, user, "fourth", 20, 0))
	require.Equal(t, 12, h.sessions)
}

func TestOneClientCannotTakeAllPartitionsOfSessions(t *testing.T) {
	h := idleHolder(100)
	const fit = maxEntries / maxSessionEntries
	require.Equal(t, fit, openAll(h, at("a"), "wide", fit+1, maxSessionEntries))
	require.Equal(t, 10, openAll(h, at("b"), "narrow", 10, 100))
	require.Len(t, h.groups["wide"].members, fit-1)
}
