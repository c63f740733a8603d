package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/progress"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Backup copies the state of one node, the first of the endpoints that answers, to w
// and checks that it arrives whole. show, unless nil, is told how much of how
// much has arrived. After an error w holds a part that must not be used.
func (c *Client) Backup(ctx context.Context, w io.Writer, show func(done, total int64)) (store.StreamInfo, error) {
	return c.BackupSince(ctx, 0, w, show)
}

// BackupSince is Backup of a node whose state holds the log entry at index: the Info.Index of a write, or the
// Info.AppliedIndex of a read.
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
	if reached := slices.DeleteFunc(slices.Clone(errs), unreached); len(reached) > 0 {
		errs = reached // which says more
	}
	return store.StreamInfo{}, errors.Join(errs...)
}

// maxRefusalBytes bounds an error object in place of a stream.
const maxRefusalBytes = 256 << 10

// openStream gets an answer that is read as it comes. It is cut off when nothing comes
// for stall.
func (c *Client) openStream(ctx context.Context, endpoint, path string, stall time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	watched := &watchedBody{stall: stall, watch: time.AfterFunc(min(stall, c.config.AttemptTimeout), cancel), cancel: cancel}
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
	watched.body, resp.Body = resp.Body, watched
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxRefusalBytes))
	err = errors.Join(err, resp.Body.Close())
	if e, ok := protocol.DecodeError(wire.JSON, text); ok && err == nil {
		return nil, e
	}
	return nil, errors.Join(err, fmt.Errorf("status %d from %s", resp.StatusCode, endpoint))
}

// watchedBody ends a body that stands still.
type watchedBody struct {
	body   io.ReadCloser
	stall  time.Duration // that ends it
	watch  *time.Timer
	cancel context.CancelFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.watch.Reset(b.stall)
	return b.body.Read(p)
}

// Close lets go of the connection.
func (b *watchedBody) Close() error {
	b.stop()
	return b.body.Close()
}

func (b *watchedBody) stop() {
	b.watch.Stop()
	b.cancel()
}
