package shape

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/broker/internal/anyrequest"
)

// walksExactly checks that the walk ends where the request does.
func walksExactly(t require.TestingT, r kmsg.Request) {
	body := r.AppendTo(nil)
	w := walker{Src: body, flexible: r.IsFlexible()}
	w.walk(layoutOf(r))
	require.True(t, w.ok(), "%T v%d", r, r.GetVersion())
	require.Empty(t, w.Src, "%T v%d", r, r.GetVersion())
	if len(body) > 0 {
		_, err := Measure(r, body[:len(body)-1])
		require.ErrorIs(t, err, ErrTruncated, "%T v%d", r, r.GetVersion())
	}
}

func TestLayoutsAreThoseOfKmsg(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		r := kmsg.RequestForKey(key)
		if r == nil {
			continue
		}
		for version := range r.MaxVersion() + 1 {
			requests := rapid.Custom(func(t *rapid.T) kmsg.Request { return anyrequest.Draw(t, key, version, nil) })
			for seed := range 10 {
				walksExactly(t, requests.Example(seed))
			}
		}
	}
}

func TestMeasure(t *testing.T) {
	measure := func(r kmsg.Request) (Size, error) { return Measure(r, r.AppendTo(nil)) }
	size, err := measure(&kmsg.OffsetFetchRequest{
		Version: 7, Group: "group", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 1, 2}}},
	})
	require.NoError(t, err)
	require.Equal(t, Size{Elements: 4, StringBytes: 6}, size)
	_, err = measure(&kmsg.DescribeGroupsRequest{Version: 5, Groups: make([]string, MaxElements+1)})
	require.ErrorIs(t, err, ErrTooMany)
	_, err = Measure(&kmsg.HeartbeatRequest{Version: 4}, kbin.AppendCompactBytes(nil, make([]byte, 1<<15)))
	require.ErrorIs(t, err, ErrLongString)
}
