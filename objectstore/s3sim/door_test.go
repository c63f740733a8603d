package s3sim

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func openDoor(t *testing.T, server *Server) *Door {
	t.Helper()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	door, err := server.OpenDoor(addr)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, door.Close()) })
	return door
}

func dial(t *testing.T, door *Door) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", door.addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// listOn returns the body of a listing. It uses no client of S3, which would retry.
func listOn(conn net.Conn, patience time.Duration) (string, error) {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, "GET /records HTTP/1.1\r\nHost: s3\r\n\r\n"); err != nil {
		return "", err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func requireResponse(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	body, err := listOn(conn, time.Minute)
	require.NoError(t, err)
	require.Contains(t, body, want)
}

func requireSilence(t *testing.T, conn net.Conn) {
	t.Helper()
	_, err := listOn(conn, 50*time.Millisecond)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

const listing = "ListBucketResult"

func TestTroubleMeetsOneDoor(t *testing.T) {
	server, store := start(t, Config{})
	require.NoError(t, store.Put(t.Context(), "shared", strings.NewReader("x"), 1))
	sick := openDoor(t, server)
	well := openDoor(t, server)
	for want, trouble := range map[string]Trouble{
		"ServiceUnavailable": {Unavailable: true},
		"SlowDown":           {ThrottledShare: 1},
		listing:              {Delay: 20 * time.Millisecond},
	} {
		require.NoError(t, sick.SetTrouble(trouble))
		began := time.Now()
		requireResponse(t, dial(t, sick), want)
		require.GreaterOrEqual(t, time.Since(began), trouble.Delay)
		requireResponse(t, dial(t, well), "shared")
	}
	require.EqualValues(t, 3, sick.Hits())
	require.Zero(t, well.Hits())
}

func TestRefusedConnections(t *testing.T) {
	server, _ := start(t, Config{})
	door := openDoor(t, server)
	old := dial(t, door)
	requireResponse(t, old, listing)
	require.NoError(t, door.SetTrouble(Trouble{Refused: true}))
	_, err := listOn(old, time.Minute)
	require.Error(t, err)
	_, err = net.Dial("tcp", door.addr)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.NoError(t, door.SetTrouble(Trouble{}))
	requireResponse(t, dial(t, door), listing)
}

func TestSilentConnections(t *testing.T) {
	server, _ := start(t, Config{})
	door := openDoor(t, server)
	old := dial(t, door)
	requireResponse(t, old, listing)
	require.NoError(t, door.SetTrouble(Trouble{SilentOld: true}))
	requireSilence(t, old)
	requireResponse(t, dial(t, door), listing)
	require.NoError(t, door.SetTrouble(Trouble{SilentOld: true, SilentNew: true}))
	requireSilence(t, dial(t, door))
	require.NoError(t, door.SetTrouble(Trouble{}))
	requireResponse(t, dial(t, door), listing)
}

func TestUploadsShareTheBandwidth(t *testing.T) {
	const uploads, size, rate = 4, 10_000, 200_000
	_, store := start(t, Config{Latency: Latency{UploadBytesPerSecond: rate}})
	began := time.Now()
	var all sync.WaitGroup
	for i := range uploads {
		all.Go(func() {
			assert.NoError(t, store.Put(t.Context(), fmt.Sprint(i), strings.NewReader(strings.Repeat("x", size)), size))
		})
	}
	all.Wait()
	require.Greater(t, time.Since(began), uploads*size*time.Second/rate*2/3, "each alone takes a quarter of the time")
}
