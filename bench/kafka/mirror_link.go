package kafka

import (
	"io"
	"net"
	"strings"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// regionLink is a TCP proxy that counts the bytes between two regions in both directions, including HTTP headers and listings.
type regionLink struct {
	net.Listener
	bytes atomic.Int64
}

// openRegionLink forwards connections to an HTTP endpoint until the link is closed.
func openRegionLink(endpoint string) (*regionLink, error) {
	addr, err := loopback.FreeAddr()
	if err != nil {
		return nil, err
	}
	l := &regionLink{}
	if l.Listener, err = net.Listen("tcp", addr); err != nil {
		return nil, err
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go l.forward(client, strings.TrimPrefix(endpoint, "http://"))
		}
	}()
	return l, nil
}

func (l *regionLink) endpoint() string { return "http://" + l.Addr().String() }

func (l *regionLink) forward(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, io.TeeReader(client, l)) // either side may end the connection
		server.Close()
	}()
	_, _ = io.Copy(client, io.TeeReader(server, l))
}

// Write counts bytes.
func (l *regionLink) Write(passed []byte) (int, error) {
	l.bytes.Add(int64(len(passed)))
	return len(passed), nil
}
