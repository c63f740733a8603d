package kafka

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// noticeAfter is half of the time for which a broker that closes still reads a connection.
const noticeAfter = 100 * time.Millisecond

// distant is a connection whose client learns late that the broker has disconnected it, and goes on sending meanwhile.
// On a quick network, a request is seldom in transit just then.
type distant struct{ net.Conn }

func (c *Clients) dialDistant(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return distant{conn}, nil
}

// Read implements net.Conn.
func (c distant) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, io.EOF) {
		time.Sleep(noticeAfter)
	}
	return n, err
}
