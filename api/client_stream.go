package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/progress"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Backup copies the state of the first node that responds to w, and verifies that it has arrived whole. If show is not nil, it is
// called with the progress in bytes. After an error, w holds a partial copy that must not be used.
func (c *Client) Backup(ctx context.Context, w io.Writer, show func(done, total int64)) (store.StreamInfo, error) {
	return c.BackupSince(ctx, 0, w, show)
}

// BackupSince is Backup from a node that has applied the log entry at index, such as the Info.Index of a write or the Info.AppliedIndex
// of a read.
func (c *Client) BackupSince(ctx context.Context, index uint64, w io.Writer, show func(done, total int64)) (store.StreamInfo, error) {
	path := protocol.BackupPath
	if index > 0 {
		path += "?" + protocol.QueryOf(raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: index})
	}
	var errs []error
	for _, endpoint := range c.config.Endpoints {
		stream, err := c.openStream(ctx, endpoint, path, protocol.BackupStall)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		info, err := store.CopyStream(w, &progress.Reader{From: stream.Body, Total: stream.ContentLength, Show: show})
		return info, errors.Join(err, stream.Body.Close())
	}
	// The errors of nodes that were reached are more useful than failures to connect.
	if reached := slices.DeleteFunc(slices.Clone(errs), isConnectFailure); len(reached) > 0 {
		errs = reached
	}
	return store.StreamInfo{}, errors.Join(errs...)
}

// maxErrorBodyBytes bounds the error object that a node sends instead of a stream.
const maxErrorBodyBytes = 256 << 10

// openStream sends a GET, and returns the response so that its body can be read as it arrives. The request is canceled when nothing
// arrives for the duration stall.
func (c *Client) openStream(ctx context.Context, endpoint, path string, stall time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	watched := &idleTimeoutBody{stall: stall, timer: time.AfterFunc(min(stall, c.config.AttemptTimeout), cancel), cancel: cancel}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(endpoint, "/")+path, nil)
	if err != nil {
		watched.stop()
		return nil, err
	}
	c.addCredentials(req)
	resp, err := c.roundTrip(req)
	if err != nil {
		watched.stop()
		return nil, &NoAnswerError{ops.NoLeader, err}
	}
	watched.body = resp.Body
	resp.Body = watched
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxErrorBodyBytes))
	err = errors.Join(err, resp.Body.Close())
	if e, ok := protocol.DecodeError(wire.JSON, text); ok && err == nil {
		return nil, e
	}
	return nil, errors.Join(err, foreignError(resp.StatusCode, endpoint, text))
}

// idleTimeoutBody is a response body that cancels its request if a read gets nothing for too long.
type idleTimeoutBody struct {
	body io.ReadCloser
	// stall is that duration.
	stall  time.Duration
	timer  *time.Timer
	cancel context.CancelFunc
}

func (b *idleTimeoutBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.stall)
	return b.body.Read(p)
}

// Close releases the connection.
func (b *idleTimeoutBody) Close() error {
	b.stop()
	return b.body.Close()
}

func (b *idleTimeoutBody) stop() {
	b.timer.Stop()
	b.cancel()
}
