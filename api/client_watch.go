package api

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// Watch follows topics, brokers and partition registrations as [Embedded.Watch] does, over HTTP. When a connection ends, it continues
// at the next endpoint after the last event that it has yielded. A reset that was interrupted starts again.
//
// The sequence always ends with an error: that of ctx, a rejection that every node would repeat, or the last failure if no node was
// reached for RetryFor.
func (c *Client) Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		w := clientWatch{client: c, from: from, reachedAt: time.Now(), yield: yield}
		if err := w.run(ctx); err != nil {
			yield(ops.WatchEvent{}, err)
		}
	}
}

// clientWatch is the state of one Watch across its connections.
type clientWatch struct {
	client *Client
	// from is the index after which the next connection continues.
	from uint64
	// reachedAt is when a connection was last open.
	reachedAt time.Time
	// undecodable counts the consecutive events that could not be decoded.
	undecodable int
	yield       func(ops.WatchEvent, error) bool
}

// errUndecodable is wrapped by the error of an event that cannot be decoded. A lost connection may have truncated it, or the node may
// always send it so.
var errUndecodable = errors.New("watch: cannot decode an event")

// maxUndecodable ends a watch whose next event cannot be decoded, however often it is sent.
const maxUndecodable = 3

// errConsumerStopped ends a watch whose consumer has left its loop.
var errConsumerStopped = errors.New("the consumer stopped the watch")

// run connects to one endpoint after the other, until the watch has to end.
func (w *clientWatch) run(ctx context.Context) error {
	retry := 0
	var failures tlsFailures
	for endpoint := 0; ; endpoint = (endpoint + 1) % len(w.client.config.Endpoints) {
		before := w.reachedAt
		err := w.readConnection(ctx, w.client.config.Endpoints[endpoint])
		switch {
		case errors.Is(err, errConsumerStopped):
			return nil
		case ctx.Err() != nil:
			return withContextError(ctx, err)
		case failures.recordAndCheckAll(endpoint, len(w.client.config.Endpoints), err):
			return err
		case isPermanent(err) || w.undecodable == maxUndecodable || time.Since(w.reachedAt) > w.client.config.RetryFor:
			return err
		}
		if w.reachedAt != before {
			retry = 0
		}
		if retryBackoff.Wait(ctx, retry) != nil {
			return withContextError(ctx, err)
		}
		retry++
	}
}

// isPermanent reports whether every node would return this error, at any time.
func isPermanent(err error) bool {
	kind, known := protocol.Errors[protocol.CodeOf(err)]
	return known && kind.Status < 500 && !kind.Elsewhere
}

// readConnection opens one connection, and yields its events until it ends.
func (w *clientWatch) readConnection(ctx context.Context, endpoint string) error {
	path := protocol.WatchPath + "?" + protocol.ParamFromIndex + "=" + strconv.FormatUint(w.from, 10)
	resp, err := w.client.openStream(ctx, endpoint, path, missedHeartbeats*protocol.WatchHeartbeat)
	if err != nil {
		return err
	}
	resp.Body.(*idleTimeoutBody).stall = missedHeartbeats * heartbeatOf(resp.Header)
	defer resp.Body.Close()
	defer func() { w.reachedAt = time.Now() }()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, int(w.client.config.MaxAnswerBytes))
	for {
		event, err := readEvent(lines)
		if errors.Is(err, errUndecodable) {
			w.undecodable++
		}
		if err != nil {
			return err
		}
		w.undecodable = 0
		// The position does not advance within a reset. Otherwise a reconnection would skip the rows that were still to come.
		if event.Kind == ops.WatchChange || event.Kind == ops.WatchResetEnd {
			w.from = uint64(event.Index)
		}
		if !w.yield(event, nil) {
			return errConsumerStopped
		}
	}
}

// missedHeartbeats is how many heartbeats a node may miss before it counts as frozen.
const missedHeartbeats = 3

// heartbeatOf returns the interval at which a node sends heartbeats on a watch. The oldest nodes do not announce it.
func heartbeatOf(h http.Header) time.Duration {
	if ms, err := strconv.Atoi(h.Get(protocol.HeaderHeartbeat)); err == nil && ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return 15 * time.Second
}

// readEvent reads the next server-sent event, and skips comments. It returns io.EOF at the end of the stream.
func readEvent(lines *bufio.Scanner) (event ops.WatchEvent, err error) {
	for lines.Scan() {
		name, value, _ := bytes.Cut(lines.Bytes(), []byte(": "))
		switch string(name) {
		case "event":
			event.Kind = string(value)
		case "data":
			kind := event.Kind
			if err := wire.DecodeAnswer(wire.JSON, value, &event); err != nil {
				return event, fmt.Errorf("%w: %w", errUndecodable, err)
			}
			event.Kind = kind
		case "":
			if event.Kind != "" && len(lines.Bytes()) == 0 {
				return event, nil
			}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return event, fmt.Errorf("%w: %w", errUndecodable, lines.Err())
	}
	return event, errors.Join(lines.Err(), io.EOF)
}
