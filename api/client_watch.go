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

// Watch follows topics, brokers and partition registrations as [Embedded.Watch] does,
// over HTTP. When a connection ends it goes on after the last event, at the next
// endpoint. A reset that was cut short begins anew. The sequence ends with an error:
// ctx's, a refusal that another node would repeat, or the last failure when no node was
// reached for RetryFor.
func (c *Client) Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		w := clientWatch{client: c, from: from, reached: time.Now(), yield: yield}
		if err := w.run(ctx); err != nil {
			yield(ops.WatchEvent{}, err)
		}
	}
}

// clientWatch is one watch over all of its connections.
type clientWatch struct {
	client  *Client
	from    uint64 // index of the last event after which to go on
	reached time.Time
	garbled int // events in a row that could not be read
	yield   func(ops.WatchEvent, error) bool
}

// errGarbled is wrapped by the error of an event that cannot be read: cut by a lost
// connection, or for good.
var errGarbled = errors.New("watch: cannot decode an event")

// mostGarbled ends a watch whose next event cannot be read, however often it is sent.
const mostGarbled = 3

// errEnough is the end of a watch whose consumer wants no more.
var errEnough = errors.New("the consumer stopped the watch")

func (w *clientWatch) run(ctx context.Context) error {
	retry := 0
	var refused refusals
	for endpoint := 0; ; endpoint = (endpoint + 1) % len(w.client.config.Endpoints) {
		before := w.reached
		err := w.connection(ctx, w.client.config.Endpoints[endpoint])
		switch {
		case errors.Is(err, errEnough):
			return nil
		case ctx.Err() != nil:
			return endedBy(ctx, err)
		case refused.all(endpoint, len(w.client.config.Endpoints), err):
			return err
		case final(err) || w.garbled == mostGarbled || time.Since(w.reached) > w.client.config.RetryFor:
			return err
		}
		if w.reached != before {
			retry = 0
		}
		if retryBackoff.Wait(ctx, retry) != nil {
			return endedBy(ctx, err)
		}
		retry++
	}
}

// final says whether every node would answer so, at any time.
func final(err error) bool {
	kind, known := protocol.Errors[protocol.CodeOf(err)]
	return known && kind.Status < 500 && !kind.Elsewhere
}

// connection reads the events of one connection until it ends.
func (w *clientWatch) connection(ctx context.Context, endpoint string) error {
	path := protocol.WatchPath + "?" + protocol.ParamFromIndex + "=" + strconv.FormatUint(w.from, 10)
	resp, err := w.client.openStream(ctx, endpoint, path, missedBeats*protocol.WatchHeartbeat)
	if err != nil {
		return err
	}
	resp.Body.(*watchedBody).stall = missedBeats * heartbeatOf(resp.Header)
	defer resp.Body.Close()
	defer func() { w.reached = time.Now() }()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, int(w.client.config.MaxAnswerBytes))
	for {
		event, err := readEvent(lines)
		if errors.Is(err, errGarbled) {
			w.garbled++
		}
		if err != nil {
			return err
		}
		w.garbled = 0
		if event.Kind == ops.WatchChange || event.Kind == ops.WatchResetEnd {
			w.from = uint64(event.Index)
		}
		if !w.yield(event, nil) {
			return errEnough
		}
	}
}

// missedBeats after which a node is taken for frozen.
const missedBeats = 3

// heartbeatOf is how often a watch says that it lives. Nodes up to commit c86baf2 do not tell.
func heartbeatOf(h http.Header) time.Duration {
	if ms, err := strconv.Atoi(h.Get(protocol.HeaderHeartbeat)); err == nil && ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return 15 * time.Second
}

// readEvent reads the next event, past comments. A stream that ends is io.EOF.
func readEvent(lines *bufio.Scanner) (event ops.WatchEvent, err error) {
	for lines.Scan() {
		name, value, _ := bytes.Cut(lines.Bytes(), []byte(": "))
		switch string(name) {
		case "event":
			event.Kind = string(value)
		case "data":
			kind := event.Kind
			if err := wire.DecodeAnswer(wire.JSON, value, &event); err != nil {
				return event, fmt.Errorf("%w: %w", errGarbled, err)
			}
			event.Kind = kind
		case "":
			if event.Kind != "" && len(lines.Bytes()) == 0 {
				return event, nil
			}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return event, fmt.Errorf("%w: %w", errGarbled, lines.Err())
	}
	return event, errors.Join(lines.Err(), io.EOF)
}
