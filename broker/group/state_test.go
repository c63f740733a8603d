package group

import (
	"encoding/hex"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// golden is version 1 of a stored state. Every release must read this state.
const golden = "970105cd03edc3a572616e6765a3632d319298a3632d31a169a163aa2f3132372e302e302e31cdafc8ce000493e0" +
	"9292a572616e6765c402000192a6737469636b79c400c4010298a3632d32c0a0a000009192a572616e6765c40103c0"

func goldenState() *storedGroup {
	return &storedGroup{
		Version:     1,
		Generation:  5,
		Reserved:    1005,
		Rebalancing: true,
		Protocol:    "range",
		Leader:      "c-1",
		Members: []storedMember{
			{ID: "c-1", Instance: new("i"), ClientID: "c", ClientHost: "/127.0.0.1", SessionMs: 45000, RebalanceMs: 300000,
				Protocols: []protocol{{"range", []byte{0, 1}}, {"sticky", []byte{}}}, Assignment: []byte{2}},
			{ID: "c-2", Protocols: []protocol{{"range", []byte{3}}}},
		},
	}
}

func TestStoredBytes(t *testing.T) {
	require.Equal(t, golden, hex.EncodeToString(goldenState().encode()))
	data, err := hex.DecodeString(golden)
	require.NoError(t, err)
	s, err := decodeState(data)
	require.NoError(t, err)
	require.Equal(t, goldenState(), s)
}

// A later release may add fields at the end, which this release does not know.
func TestStoredLater(t *testing.T) {
	want := goldenState()
	want.Outline, want.SilentMs = true, []int64{0, 7000}
	data := want.encode()
	require.EqualValues(t, 0x99, data[0], "an array of 9")
	data[0]++
	s, err := decodeState(append(data, 0xc0))
	require.NoError(t, err)
	require.Equal(t, want, s)
}

// An unreadable state is an error, and the group restarts above the issued generations.
func TestStrangeState(t *testing.T) {
	later := goldenState()
	later.Version = 2
	for name, state := range map[string][]byte{
		"a later version":            later.encode(),
		"no state":                   {0xc1},
		"cut short":                  goldenState().encode()[:20],
		"fields that are not there":  {0xdd, 0xff, 0xff, 0xff, 0xff, 1},
		"members that are not there": {0x97, 1, 1, 1, 0xc2, 0xa0, 0xa0, 0xdd, 0x7f, 0xff, 0xff, 0xff},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := decodeState(state)
		runtime.ReadMemStats(&after)
		require.Error(t, err, name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(100<<20), name)
		h, a, _ := pair(t)
		last := a.generation
		h.plane.mu.Lock()
		h.plane.rows["g"].state = state
		h.plane.mu.Unlock()
		next := h.next()
		a.h, a.id = next, ""
		next.gather(a)
		require.Greater(t, a.generation, last+reservedGenerations, name)
	}
}

// A group whose state cannot be read, and that no member joins, becomes empty.
func TestStrangeStateOfNobody(t *testing.T) {
	h, _, _ := pair(t)
	h.plane.mu.Lock()
	h.plane.rows["g"].state = []byte{0xc1}
	h.plane.mu.Unlock()
	next := h.next()
	require.NoError(t, next.Adopt(t.Context(), living))
	next.eventually("the group is loaded", func() bool { return look(next, func(g *group) bool { return g.loaded }) })
	next.advance(idleTimeout)
	next.eventually("that it is empty is stored", func() bool { return h.plane.members() == 0 })
}

func FuzzState(f *testing.F) {
	f.Add(goldenState().encode())
	f.Add([]byte{0xdd, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := decodeState(data)
		if err != nil {
			return
		}
		again, err := decodeState(s.encode())
		require.NoError(t, err)
		require.Equal(t, s.encode(), again.encode())
	})
}
