package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestMessagesLackTheCodesOfTheControlPlane(t *testing.T) {
	require.Equal(t, "too many", *planeErrorStatus(ops.Errorf(ops.RequestTooLarge, "too many")).message)
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		b.addAdmin(t, "ada")
		l := dialLine(t, b.addr)
		l.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: access.Plain})
		failed := l.ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00ada\x00wrong")}).(*kmsg.SASLAuthenticateResponse)
		require.Equal(t, "invalid or expired credentials", *failed.ErrorMessage)
	})
}

func TestOffsetFetchListsUnknownTopicIDsLast(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		l.addTopic("t")
		known := l.askForTopic("t").TopicID
		require.NoError(t, l.errorOf(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g"}}))
		asked := kmsg.NewOffsetFetchRequestGroup()
		asked.Group = "g"
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{TopicID: [16]byte{7}, Partitions: []int32{0}}, {TopicID: known, Partitions: []int32{0}},
		}
		response := l.ask(&kmsg.OffsetFetchRequest{Version: 10, Groups: []kmsg.OffsetFetchRequestGroup{asked}})
		topics := response.(*kmsg.OffsetFetchResponse).Groups[0].Topics
		require.Len(t, topics, 2)
		require.Equal(t, known, topics[0].TopicID)
	})
}
