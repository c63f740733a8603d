package transactions

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/server/localcluster"
)

const requestTimeout = 10 * time.Second

// requestVersions are what a conn sends, by transaction version. Those of 2 are the first that belong to it.
var requestVersions = map[int]map[kmsg.Key]int16{
	1: {
		kmsg.Produce: 9, kmsg.EndTxn: 3, kmsg.TxnOffsetCommit: 3,
		kmsg.AddPartitionsToTxn: 3, kmsg.AddOffsetsToTxn: 3, kmsg.InitProducerID: 4,
		kmsg.FindCoordinator: 3, kmsg.OffsetFetch: 7, kmsg.Fetch: 12, kmsg.ListOffsets: 7,
	},
	2: {kmsg.Produce: 12, kmsg.EndTxn: 5, kmsg.TxnOffsetCommit: 5, kmsg.InitProducerID: 5},
}

// conn sends single requests to one broker. A library would choose connections and versions, and retry, by itself.
// It connects when needed, and is for one goroutine.
type conn struct {
	site    *site
	addr    string
	version int // of transactions
	socket  net.Conn
}

func (s *site) connect(addr string) *conn { return &conn{site: s, addr: addr, version: 1} }

// Request implements kmsg.Requestor.
func (c *conn) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	responses, err := c.pipeline(ctx, request)
	if err != nil {
		return nil, err
	}
	return responses[0], nil
}

// ask sends a request once, and returns the error of its response.
func (c *conn) ask(ctx context.Context, request kmsg.Request) error {
	response, err := c.Request(ctx, request)
	if err != nil {
		return err
	}
	return errorOf(response)
}

// errorOf returns the error of a response about one partition, or about none.
func errorOf(response kmsg.Response) error {
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.AddPartitionsToTxnResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.TxnOffsetCommitResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.AddOffsetsToTxnResponse:
		return kerr.ErrorForCode(r.ErrorCode)
	case *kmsg.EndTxnResponse:
		return kerr.ErrorForCode(r.ErrorCode)
	}
	return fmt.Errorf("unexpected %T", response)
}

// pipeline sends all requests before it reads a response.
func (c *conn) pipeline(ctx context.Context, requests ...kmsg.Request) (responses []kmsg.Response, err error) {
	if c.socket == nil {
		if c.socket, err = c.site.dial(ctx, "tcp", c.addr); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	socket := c.socket
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	socket.SetDeadline(time.Now().Add(requestTimeout))
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("script"))
	for _, request := range requests {
		request.SetVersion(requestVersions[c.version][kmsg.Key(request.Key())])
		if _, err := socket.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
			return nil, err
		}
	}
	for _, request := range requests {
		frame, err := readFrame(socket)
		if err != nil {
			return nil, err
		}
		const header = 9 // length, correlation id and no tags: all these versions are flexible
		response := request.ResponseKind()
		if err := response.ReadFrom(frame[min(header, len(frame)):]); err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	return responses, nil
}

func (c *conn) close() {
	if c.socket != nil {
		c.socket.Close()
		c.socket = nil
	}
}

// coordinator connects to the coordinator of a group.
func (c *conn) coordinator(ctx context.Context, group string) (*conn, error) {
	response, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: group}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	return c.site.connect(net.JoinHostPort(response.Host, fmt.Sprint(response.Port))), kerr.ErrorForCode(response.ErrorCode)
}

// insist repeats a request until it succeeds or a broker refuses it for good.
func insist(ctx context.Context, request func() error) (last error) {
	err := localcluster.Eventually(ctx, "a definite response", func() (bool, error) {
		last = request()
		refusal, ok := errors.AsType[*kerr.Error](last)
		return last == nil || ok && !refusal.Retriable, nil
	})
	return errors.Join(err, last)
}
