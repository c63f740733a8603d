package kafka

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lossChance is that of a produce request to lose its answer.
const lossChance = 0.2

// lossy is a connection that now and then ends right after it has sent records, so that its client sends them again.
// Faults alone seldom hit the milliseconds between a commit and its answer.
type lossy struct{ net.Conn }

func (c *Clients) dialLossy(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return lossy{conn}, nil
}

// Write is called with one whole request: its size, its key, and the rest.
func (c lossy) Write(request []byte) (int, error) {
	n, err := c.Conn.Write(request)
	if err == nil && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Produce && rand.Float64() < lossChance {
		err = c.Close()
	}
	return n, err
}
