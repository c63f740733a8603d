package api

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

const (
	// feedStall is the silence after which a node is taken for frozen.
	feedStall = missedBeats * feedBeat
	// chooseAgainEvery is about how often a Remote that is fed by the leader, or from another zone, looks for a better node.
	chooseAgainEvery = 5 * time.Second
	// strangersEvery is how often anonymous clients are reported.
	strangersEvery = 2 * time.Second
)

// run keeps a feed open until ctx ends.
func (r *Remote) run(ctx context.Context) {
	for retry := 0; ; retry++ {
		began := time.Now()
		o, err := r.choose(ctx)
		if err == nil {
			err = r.follow(ctx, o)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.fail(err)
		} else if time.Since(began) > retryBackoff.Max {
			retry = 0
		}
		_ = retryBackoff.Wait(ctx, retry) // the next round notices the end of ctx
	}
}

// fail takes in why no node feeds the Remote.
func (r *Remote) fail(err error) {
	if errors.Is(err, errCredentials) || errors.Is(err, errPermission) { // access may have been turned on just now
		r.mirror.Revoke()
	}
	if before := r.Ready(); before == nil || rankOf(before) != rankOf(err) {
		r.config.Logger.Warn("this broker has no control plane; retrying", "reason", err)
	}
	r.change(func() { r.problem = err })
}

// follow reads one feed until it ends, and returns an error if it never began.
func (r *Remote) follow(ctx context.Context, o offer) error {
	r.client.pin.fix(o.ClusterID)
	ctx, cancel := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel()
	stall := time.AfterFunc(feedStall, cancel)
	defer stall.Stop()
	requests, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.Close() }) // it never fails
	query := protocol.QueryOf(raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: r.floor.Load()})
	resp, err := r.requestFeed(ctx, o.endpoint, http.MethodPost, query, requests)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	in := bufio.NewReader(&watchedBody{body: resp.Body, stall: feedStall, watch: stall})
	r.client.route.prefer(o.endpoint)
	if err := r.takeFrame(in); err != nil {
		return fmt.Errorf("%w: the feed of %s did not begin: %w", errNotReady, resp.Request.URL.Host, err)
	}
	r.metrics.feeds.Inc()
	r.config.Logger.Info("following the control plane", "node", resp.Header.Get(protocol.HeaderNode), "cluster", o.ClusterID)
	r.change(func() {
		r.problem = nil
		r.fed = true
	})
	defer r.change(func() { r.fed = false })
	for _, help := range []func(){func() { r.sendRequests(ctx, out) }, func() { r.awaitCheaperNode(ctx, o) }} {
		helpers.Go(func() {
			defer cancel()
			help()
		})
	}
	for err == nil {
		err = r.takeFrame(in)
	}
	r.config.Logger.Debug("the feed of the control plane has ended", "error", err)
	return nil
}

// awaitCheaperNode returns when a node with a lower cost than the present one would feed this Remote, or when ctx ends.
func (r *Remote) awaitCheaperNode(ctx context.Context, present offer) {
	for sleep.For(ctx, backoff.Jitter(chooseAgainEvery)) == nil {
		present.Leads = r.facts.Load().Leads
		if r.costOf(present) == 0 || len(r.client.config.Endpoints) == 1 {
			continue
		}
		if o, err := r.choose(ctx); err == nil && r.costOf(o) < r.costOf(present) {
			return
		}
	}
}

// sendRequests sends all subscriptions, and then their changes, until the feed ends.
func (r *Remote) sendRequests(ctx context.Context, out io.Writer) {
	report := time.NewTicker(strangersEvery)
	defer report.Stop()
	r.logs.resend()
	var buf []byte
	for err := error(nil); err == nil; {
		var request brokerFrame
		select {
		case <-r.logs.pending:
			request.Subscribe, request.Unsubscribe = r.logs.take(logsPerBrokerFrame)
		case <-report.C:
			request.Strangers, request.MoreStrangers = r.Guard().Strangers()
		case <-ctx.Done():
			return
		}
		if len(request.Subscribe)+len(request.Unsubscribe)+len(request.Strangers) > 0 {
			buf, err = writeFrame(out, buf, &request)
		}
	}
}

// takeFrame reads and applies one frame. The floor rises before anybody is told of a change.
func (r *Remote) takeFrame(in io.Reader) error {
	var frame feedFrame
	body, err := readFrame(in, r.client.config.MaxAnswerBytes)
	if err == nil {
		err = wire.DecodeAnswer(wire.Msgpack, body, &frame)
	}
	if err == nil {
		err = r.takeRules(&frame)
	}
	if err != nil {
		return err
	}
	if n := len(frame.Events); n > 0 {
		r.raiseFloor(uint64(frame.Events[n-1].Index))
		r.watchers.add(frame.Events, frame.Reset)
	}
	if len(frame.Logs) > 0 || frame.AllLogs {
		r.raiseFloor(uint64(frame.LogsIndex))
		r.logs.notify(LogChanges{Index: uint64(frame.LogsIndex), Logs: frame.Logs, Reset: frame.AllLogs})
	}
	if !frame.empty() {
		r.moved.Wake()
	}
	return nil
}

// takeRules takes the facts, users and ACLs of a frame. Without any, it confirms those that are known for a session.
func (r *Remote) takeRules(frame *feedFrame) error {
	if frame.Facts != "" {
		facts := &feedFacts{Settings: ops.DefaultSettings()}
		if err := json.Unmarshal([]byte(frame.Facts), facts); err != nil {
			return err
		}
		r.facts.Store(facts)
	}
	until := time.Now().Add(max(time.Duration(r.Settings().BrokerSessionMs)*time.Millisecond, feedStall+feedBeat))
	if frame.Access == "" {
		r.mirror.Confirm(until)
		return nil
	}
	var snapshot access.Snapshot
	if err := json.Unmarshal([]byte(frame.Access), &snapshot); err != nil {
		return err
	}
	if err := r.mirror.Set(&snapshot, until); err != nil {
		return err
	}
	r.raiseFloor(uint64(frame.AccessIndex)) // so that the next feed brings no older rules
	r.change(func() { r.accessIndex = uint64(frame.AccessIndex) })
	return nil
}
