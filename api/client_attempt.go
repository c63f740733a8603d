package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// attempt asks one node once.
func (c *Client) attempt(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	req, err := c.request(ctx, endpoint, cl)
	if err != nil {
		return nil, Info{}, ops.Errorf(ops.Internal, "%v", err)
	}
	resp, err := c.roundTrip(req)
	if err != nil {
		c.lost(ctx, endpoint)
		return nil, Info{}, unansweredError(cl, err)
	}
	defer resp.Body.Close()
	body, err := c.readBody(resp)
	if err != nil {
		c.lost(ctx, endpoint)
		return nil, Info{}, unansweredError(cl, err)
	}
	if err := c.pin.check(resp, endpoint); err != nil {
		c.route.lost(endpoint)
		return nil, Info{}, ops.Errorf(ops.NoLeader, "%v", err)
	}
	c.route.learn(endpoint, resp.Header.Get(protocol.HeaderNode), resp.Header.Get(protocol.HeaderLeader))
	return c.answer(cl, resp, body)
}

// lost takes in that an endpoint did not answer, unless nobody waited any more. That it let a
// caller's time pass says as much as a broken connection.
func (c *Client) lost(ctx context.Context, endpoint int) {
	if !errors.Is(ctx.Err(), context.Canceled) {
		c.route.lost(endpoint)
	}
}

func (c *Client) request(ctx context.Context, endpoint int, cl *call) (*http.Request, error) {
	target := strings.TrimRight(c.config.Endpoints[endpoint], "/") + protocol.OperationPath + cl.verb.name
	if cl.query != "" {
		target += "?" + cl.query
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(cl.body))
	if err != nil {
		return nil, err
	}
	mediaType := protocol.MediaTypes[c.config.Format]
	req.Header["Content-Type"], req.Header["Accept"] = []string{mediaType}, []string{mediaType}
	c.addCredentials(req)
	c.acceptCompressed(req, cl)
	c.pin.mark(req)
	if cl.verb.write {
		c.pin.stamp(req, endpoint)
	}
	return req, nil
}

func (c *Client) addCredentials(req *http.Request) {
	switch {
	case c.config.User != "":
		req.SetBasicAuth(c.config.User, c.secret(c.config.Password))
	case c.config.Token != "":
		req.Header.Set("Authorization", "Bearer "+c.secret(c.config.Token))
	}
}

func (c *Client) secret(configured string) string {
	if c.config.CurrentSecret != nil {
		return c.config.CurrentSecret()
	}
	return configured
}

func (c *Client) readBody(resp *http.Response) ([]byte, error) {
	var body bytes.Buffer
	if resp.ContentLength > c.config.MaxAnswerBytes {
		return nil, fmt.Errorf("response of %d bytes exceeds the limit of %d", resp.ContentLength, c.config.MaxAnswerBytes)
	}
	body.Grow(int(max(resp.ContentLength, 0)) + bytes.MinRead)
	if _, err := body.ReadFrom(io.LimitReader(resp.Body, c.config.MaxAnswerBytes+1)); err != nil {
		return nil, err
	}
	if int64(body.Len()) > c.config.MaxAnswerBytes {
		return nil, fmt.Errorf("response exceeds %d bytes", c.config.MaxAnswerBytes)
	}
	return decompressResponse(resp, body.Bytes())
}

// answer is what a node's answer says. An answer that is not a node's, such as a
// proxy's, says nothing about what was done.
func (c *Client) answer(cl *call, resp *http.Response, body []byte) (any, Info, error) {
	format, ok := protocol.FormatOf(resp.Header.Get("Content-Type"))
	if !ok || resp.Header.Get(protocol.HeaderNode) == "" {
		return nil, Info{},
			unansweredError(cl, fmt.Errorf("status %d from %s, which is not a cpnode server", resp.StatusCode, resp.Request.URL.Host))
	}
	answer, err := cl.verb.decodeAnswer(format, resp.StatusCode != http.StatusOK, body)
	return answer, infoOf(resp.Header), err
}

// infoOf reads what the headers say; what is missing or makes no sense is zero.
func infoOf(h http.Header) Info {
	info := Info{Leader: h.Get(protocol.HeaderLeader)}
	info.Index, _ = strconv.ParseUint(h.Get(protocol.HeaderIndex), 10, 64)
	info.AppliedIndex, _ = strconv.ParseUint(h.Get(protocol.HeaderAppliedIndex), 10, 64)
	ms, _ := strconv.ParseInt(h.Get(protocol.HeaderStaleness), 10, 64)
	info.Staleness = time.Duration(ms) * time.Millisecond
	if ms < 0 {
		info.Staleness = raftnode.Unknown
	}
	return info
}

// unreached says that no connection was made, to the node or to the proxy on the way.
func unreached(err error) bool {
	var dial *net.OpError
	return refusedTLS(err) || (errors.As(err, &dial) && (dial.Op == "dial" || dial.Op == "proxyconnect"))
}

// unansweredError is the error of an attempt without an answer. A node may have carried it out, unless no connection
// was made.
func unansweredError(cl *call, err error) error {
	if cl.verb.write && !unreached(err) {
		return &NoAnswerError{ops.OutcomeUnknown, err}
	}
	return &NoAnswerError{ops.NoLeader, err}
}

// ErrNoAnswer: no node has answered. Such an error is also an *ops.Error, whose code says
// whether something may have been done, and wraps the error of the connection.
var ErrNoAnswer = errors.New("no response")

// NoAnswerError is an [ErrNoAnswer] with its parts.
type NoAnswerError struct {
	Code  ops.Code // OUTCOME_UNKNOWN where something may have been done, else NO_LEADER
	Cause error    // of the connection, or of the call's context
}

// Error is the code, and why there was no answer.
func (e *NoAnswerError) Error() string {
	return fmt.Sprintf("%s: %v: %v", e.Code, ErrNoAnswer, e.Cause)
}

// Unwrap is all that the error is.
func (e *NoAnswerError) Unwrap() []error {
	return []error{&ops.Error{Code: e.Code, Message: ErrNoAnswer.Error()}, ErrNoAnswer, e.Cause}
}
