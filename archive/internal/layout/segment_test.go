package layout

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestSegmentBufferIsReusedWhileTheLoadLasts(t *testing.T) {
	const at = Location("0123456789abcdef0123456789abcdef")
	var p PendingSegment
	index := uint64(0)
	roundTrip := func(entries int) {
		var want []*raft.Log
		for range entries {
			index++
			want = append(want, &raft.Log{Index: index, Term: 1, Type: raft.LogNoop, Data: bytes.Repeat([]byte{byte(index)}, 1000)})
			require.NoError(t, p.Add(want[len(want)-1]))
		}
		content := p.Encode(at)
		s := p.Segment
		p.Reset()
		_, got, err := DecodeSegment(at, s, content)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	roundTrip(2000)
	buffer := &p.entries[:1][0]
	roundTrip(1900)
	require.Same(t, buffer, &p.entries[:1][0])
	roundTrip(1)
	require.Zero(t, cap(p.entries))
}
