package kafka

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bareConn stands for a client where thousands of full ones would take the CPU from the brokers.
type bareConn struct {
	conn      net.Conn
	in        *bufio.Reader
	formatter *kmsg.RequestFormatter
	buffer    []byte
}

func (c *bareConn) exchange(request kmsg.Request, response kmsg.Response) error {
	const maxResponseBytes = 1 << 20
	c.buffer = c.formatter.AppendRequest(c.buffer[:0], request, 0)
	if _, err := c.conn.Write(c.buffer); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.in, c.buffer[:4]); err != nil {
		return err
	}
	length, header := int(binary.BigEndian.Uint32(c.buffer)), 4 // the correlation id
	if request.IsFlexible() {
		header++ // no tagged fields
	}
	if length < header || length > maxResponseBytes {
		return fmt.Errorf("response of %d bytes", length)
	}
	c.buffer = slices.Grow(c.buffer[:0], length)[:length]
	if _, err := io.ReadFull(c.in, c.buffer); err != nil {
		return err
	}
	return response.ReadFrom(c.buffer[header:])
}
