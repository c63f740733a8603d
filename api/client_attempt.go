package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// attempt sends a call to one node, once.
func (c *Client) attempt(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	req, err := c.request(ctx, endpoint, cl)
	if err != nil {
		return nil, Info{}, ops.Errorf(ops.Internal, "%v", err)
	}
	resp, err := c.roundTrip(req)
	if err != nil {
		c.noteNoResponse(ctx, endpoint)
		return nil, Info{}, noResponseError(cl, err)
	}
	defer resp.Body.Close()
	if c.remote != nil && cl.inlineBytes > 0 {
		c.remote.subtractRecords(cl, resp)
	}
	body, err := c.readBody(resp)
	if err != nil {
		c.noteNoResponse(ctx, endpoint)
		return nil, Info{}, noResponseError(cl, err)
	}
	if err := c.pin.checkResponse(resp, endpoint); err != nil {
		c.route.markUnresponsive(endpoint)
		return nil, Info{}, ops.Errorf(ops.NoLeader, "%v", err)
	}
	c.route.recordResponse(endpoint, resp.Header.Get(protocol.HeaderNode), resp.Header.Get(protocol.HeaderLeader))
	return c.decodeResponse(cl, resp, body)
}

// noteNoResponse tells the router that an endpoint did not respond. An expired deadline counts like a broken connection. A cancellation
// does not, because it says nothing about the node.
func (c *Client) noteNoResponse(ctx context.Context, endpoint int) {
	if !errors.Is(ctx.Err(), context.Canceled) {
		c.route.markUnresponsive(endpoint)
	}
}

// request builds the HTTP request of one attempt.
func (c *Client) request(ctx context.Context, endpoint int, cl *call) (*http.Request, error) {
	prefix := protocol.OperationPath
	if cl.verb.filters {
		prefix = consolePath
	}
	target := strings.TrimRight(c.config.Endpoints[endpoint], "/") + prefix + cl.verb.name
	if cl.query != "" {
		target += "?" + cl.query
	}
	body, isCompressed := c.compressRequest(cl)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if isCompressed {
		req.Header.Set("Content-Encoding", compression.Name)
	}
	mediaType := protocol.MediaTypes[c.config.Format]
	if cl.plainJSON {
		mediaType = protocol.MediaTypes[wire.JSON]
	}
	req.Header["Content-Type"] = []string{mediaType}
	req.Header["Accept"] = []string{mediaType}
	c.addCredentials(req)
	c.acceptCompressed(req)
	c.pin.addClusterID(req)
	if c.pin != nil { // only a Remote has one
		req.Header.Set(protocol.HeaderBroker, strconv.Itoa(ops.FeatureLevel))
	}
	if cl.verb.write {
		c.pin.addSendTime(req, endpoint)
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

// readBody returns the decompressed body of a response, which must not exceed MaxAnswerBytes.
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

// decodeResponse returns the result that a node's response contains. A response that does not come from a node, such as a proxy's error
// page, counts as none: it does not tell whether the call was executed.
func (c *Client) decodeResponse(cl *call, resp *http.Response, body []byte) (any, Info, error) {
	format, ok := protocol.FormatOf(resp.Header.Get("Content-Type"))
	isFromNode := ok && resp.Header.Get(protocol.HeaderNode) != ""
	if !isFromNode && cl.verb.filters && resp.StatusCode < http.StatusInternalServerError {
		// A proxy may pass on only the operations, and a retry would not change that.
		return nil, Info{},
			ops.Errorf(ops.UnknownOperation, "status %d from %s for %s", resp.StatusCode, resp.Request.URL.Host, consolePath)
	}
	if !isFromNode {
		return nil, Info{},
			noResponseError(cl, fmt.Errorf("status %d from %s, which is not a control plane node", resp.StatusCode, resp.Request.URL.Host))
	}
	if cl.plainJSON && resp.StatusCode == http.StatusOK {
		response := cl.verb.newResponse()
		return response, Info{}, json.Unmarshal(body, response)
	}
	response, err := cl.verb.decodeResponse(format, resp.StatusCode != http.StatusOK, body)
	return response, infoOf(resp.Header), err
}

// infoOf reads the metadata in a response's headers. A value that is missing or malformed becomes zero.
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

// isConnectFailure reports whether an attempt failed before a connection to the node or its proxy was established. The request was then
// certainly not executed.
func isConnectFailure(err error) bool {
	var dial *net.OpError
	return isTLSFailure(err) || (errors.As(err, &dial) && (dial.Op == "dial" || dial.Op == "proxyconnect"))
}

// noResponseError returns the error of an attempt that got no response. A write may still have been executed, so its outcome is unknown
// unless no connection was established.
func noResponseError(cl *call, err error) error {
	if cl.verb.write && !isConnectFailure(err) {
		return &NoAnswerError{ops.OutcomeUnknown, err}
	}
	return &NoAnswerError{ops.NoLeader, err}
}

// ErrNoAnswer: no node has responded. Such an error is also an *ops.Error, whose code tells whether the call may have been executed,
// and it wraps the error of the connection.
var ErrNoAnswer = errors.New("no response")

// NoAnswerError is an [ErrNoAnswer] with its details.
type NoAnswerError struct {
	// Code is OUTCOME_UNKNOWN if the call may have been executed, and otherwise NO_LEADER.
	Code ops.Code
	// Cause is the error of the connection, or of the call's context.
	Cause error
}

// Error returns the code, and why there was no response.
func (e *NoAnswerError) Error() string {
	return fmt.Sprintf("%s: %v: %v", e.Code, ErrNoAnswer, e.Cause)
}

// Unwrap lets errors.Is match the code, ErrNoAnswer and the cause.
func (e *NoAnswerError) Unwrap() []error {
	return []error{&ops.Error{Code: e.Code, Message: ErrNoAnswer.Error()}, ErrNoAnswer, e.Cause}
}
