package peer

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFrames(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, WriteFrame(&b, []byte("abc")))
	whole := bytes.Clone(b.Bytes())
	got, err := ReadFrame(&b, 3)
	require.NoError(t, err)
	require.Equal(t, "abc", string(got))
	_, err = ReadFrame(bytes.NewReader(whole), 2)
	require.ErrorContains(t, err, "exceeds the limit of 2")
	for n := range whole {
		_, err = ReadFrame(bytes.NewReader(whole[:n]), 3)
		require.Error(t, err)
	}
	require.Less(t, testing.AllocsPerRun(1, func() {
		_, _ = ReadFrame(bytes.NewReader([]byte{0x10, 0, 0, 0, 1}), 1<<30)
	}), 100.0)
}

// An answer of many megabytes had five seconds for all of it, however well it moved.
func TestPatientWriteGetsTimeAsBytesMove(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	conn := &deadlines{Conn: near}
	payload := bytes.Repeat([]byte("0123456789abcdef"), 3*writeChunkBytes/16)
	got := make(chan []byte, 1)
	go func() {
		all, _ := ReadFrame(far, len(payload))
		got <- all
	}()
	require.NoError(t, WriteFrame(NewPatient(conn), payload))
	require.Equal(t, payload, <-got)
	require.Equal(t, 1+3, conn.set, "the length, and each part")
}

// deadlines counts how often one is set for a write.
type deadlines struct {
	net.Conn
	set int
}

func (d *deadlines) SetWriteDeadline(at time.Time) error {
	d.set++
	return d.Conn.SetWriteDeadline(at)
}
