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
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

const (
	// feedTimeout is the silence after which the node of a feed counts as frozen.
	feedTimeout = missedHeartbeats * feedHeartbeat
	// reselectInterval is about how often a Remote looks for a better node, if it is fed by the leader or from another zone.
	reselectInterval = 5 * time.Second
	// anonymousReportInterval is how often the broker reports its anonymous clients to the node.
	anonymousReportInterval = 2 * time.Second
	// failoverGrace is how long a Remote stays ready after its feed has ended, while the nodes are unreachable or have no leader. It
	// outlasts most elections. Meanwhile the Remote looks for a node about every failoverRetry.
	failoverGrace = time.Second
	failoverRetry = 40 * time.Millisecond
)

// run keeps a feed open until ctx ends.
func (r *Remote) run(ctx context.Context) {
	var graceEnds time.Time
	for retry := 0; ; {
		began := time.Now()
		o, err := r.chooseNode(ctx)
		if err == nil {
			err = r.follow(ctx, o)
		}
		if ctx.Err() != nil {
			return
		}
		// No node offers a feed during an election, so the crash of the leader must not count as a problem, or lengthen the pauses.
		mayBeElection := errors.Is(err, errNotReady) || errors.Is(err, errUnreachable)
		if mayBeElection && time.Now().Before(graceEnds) {
			_ = sleep.For(ctx, backoff.Jitter(failoverRetry)) // the next round notices the end of ctx
			continue
		}
		if err != nil {
			r.setProblem(err)
		} else {
			graceEnds = time.Now().Add(failoverGrace)
			if time.Since(began) > retryBackoff.Max {
				retry = 0
			}
		}
		_ = retryBackoff.Wait(ctx, retry) // as above
		retry++
	}
}

// setProblem records why no node feeds the Remote, and logs it if it is a new kind of problem.
func (r *Remote) setProblem(err error) {
	// Access control may have been enabled just now. The cached rules could admit anybody, so they are dropped at once.
	if errors.Is(err, errCredentials) || errors.Is(err, errPermission) {
		r.mirror.Revoke()
	}
	if before := r.Ready(); before == nil || rankOf(before) != rankOf(err) {
		r.config.Logger.Warn("this broker has no control plane; retrying", "reason", err)
	}
	r.update(func() { r.problem = err })
}

// follow opens a feed at the chosen node, and reads it until it ends. It returns an error only if the feed never began.
func (r *Remote) follow(ctx context.Context, o offer) error {
	r.client.pin.setCluster(o.ClusterID)
	ctx, cancel := context.WithCancel(ctx)
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	defer cancel()
	stall := time.AfterFunc(feedTimeout, cancel)
	defer stall.Stop()
	requests, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.Close() }) // it never fails
	// The node must have applied all that this broker has seen, or the feed would bring back older brokers and ACLs.
	query := protocol.QueryOf(raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: r.minReadIndex.Load()})
	resp, err := r.requestFeed(ctx, o.endpoint, http.MethodPost, query, requests)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	in := bufio.NewReader(&idleTimeoutBody{body: resp.Body, stall: feedTimeout, timer: stall})
	r.client.route.prefer(o.endpoint)
	if err := r.readAndApplyFrame(in); err != nil {
		return fmt.Errorf("%w: the feed of %s did not begin: %w", errNotReady, resp.Request.URL.Host, err)
	}
	r.metrics.feeds.Inc()
	r.config.Logger.Info("following the control plane", "node", resp.Header.Get(protocol.HeaderNode), "cluster", o.ClusterID)
	r.update(func() {
		r.problem = nil
		r.hasFeed = true
	})
	defer r.update(func() { r.hasFeed = false })
	// Either goroutine ends the feed by returning.
	for _, task := range []func(){func() { r.sendRequests(ctx, out) }, func() { r.awaitCheaperNode(ctx, o) }} {
		goroutines.Go(func() {
			defer cancel()
			task()
		})
	}
	for err == nil {
		err = r.readAndApplyFrame(in)
	}
	r.config.Logger.Debug("the feed of the control plane has ended", "error", err)
	return nil
}

// awaitCheaperNode returns when a node with a lower cost than the present one would feed this Remote, or when ctx ends.
func (r *Remote) awaitCheaperNode(ctx context.Context, present offer) {
	for sleep.For(ctx, backoff.Jitter(reselectInterval)) == nil {
		present.Leads = r.facts.Load().Leads
		if r.costOf(present) == 0 || len(r.client.config.Endpoints) == 1 {
			continue
		}
		if o, err := r.chooseNode(ctx); err == nil && r.costOf(o) < r.costOf(present) {
			return
		}
	}
}

// sendRequests sends all subscriptions, and then their changes, until the feed ends.
func (r *Remote) sendRequests(ctx context.Context, out io.Writer) {
	report := time.NewTicker(anonymousReportInterval)
	defer report.Stop()
	r.logs.resend()
	var buf []byte
	for err := error(nil); err == nil; {
		var request brokerFrame
		select {
		case <-r.logs.pending:
			request.Subscribe, request.Unsubscribe = r.logs.takeUnsent(logsPerBrokerFrame)
		case <-report.C:
			// Report this broker's anonymous clients ("strangers") to the node.
			request.Strangers, request.MoreStrangers = r.Guard().Strangers()
		case <-ctx.Done():
			return
		}
		if len(request.Subscribe)+len(request.Unsubscribe)+len(request.Strangers) > 0 {
			buf, err = writeFrame(out, buf, &request)
		}
	}
}

// readAndApplyFrame reads one frame of the feed, and applies it.
func (r *Remote) readAndApplyFrame(in io.Reader) error {
	var frame feedFrame
	body, err := readFrame(in, r.client.config.MaxAnswerBytes)
	if err == nil {
		err = wire.DecodeAnswer(wire.Msgpack, body, &frame)
	}
	if err == nil {
		err = r.applyFactsAndAccess(&frame)
	}
	if err != nil {
		return err
	}
	// The minimum index of reads rises before anybody is told of a change. Otherwise a fetch that is woken could read from a node that
	// lacks the change, and go back to sleep with records waiting.
	if n := len(frame.Events); n > 0 {
		r.raiseMinReadIndex(uint64(frame.Events[n-1].Index))
		r.watchers.add(frame.Events, frame.Reset)
	}
	if len(frame.Logs) > 0 || frame.AllLogs {
		r.raiseMinReadIndex(uint64(frame.LogsIndex))
		r.logs.notify(LogChanges{Index: uint64(frame.LogsIndex), Logs: frame.Logs, Reset: frame.AllLogs})
	}
	return nil
}

// applyFactsAndAccess stores the frame's facts (the settings, feature level, lineage and versions, and whether the feeding node
// leads) and its users and ACLs, if it has them. Every frame, even an empty one, renews the lease on the users and ACLs.
func (r *Remote) applyFactsAndAccess(frame *feedFrame) error {
	if frame.Facts != "" {
		facts := &feedFacts{Settings: ops.DefaultSettings()}
		if err := json.Unmarshal([]byte(frame.Facts), facts); err != nil {
			return err
		}
		r.facts.Store(facts)
	}
	// Users and ACLs are a lease, which every frame renews. A broker that has lost its feed thus stops admitting clients by rules that
	// may have been revoked.
	until := time.Now().Add(max(time.Duration(r.Settings().BrokerSessionMs)*time.Millisecond, feedTimeout+feedHeartbeat))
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
	// The next feed must not bring older rules.
	r.raiseMinReadIndex(uint64(frame.AccessIndex))
	r.update(func() { r.accessIndex = uint64(frame.AccessIndex) })
	return nil
}
