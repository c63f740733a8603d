package kafkaclient

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// failoverTime is longer than the session of a broker that has died, until the end of which clients are sent to it.
	failoverTime = 20 * time.Second
	retryPause   = 300 * time.Millisecond
)

// libraryRetries configures the client library's own retries within one attempt of acrossFailover. By default they last 30 s, and their
// pause grows to seconds, although the next attempt often just goes to another broker.
func libraryRetries() []kgo.Opt {
	const pause, limit = 100 * time.Millisecond, 5 * time.Second
	backoff := func(int) time.Duration { return pause }
	return []kgo.Opt{kgo.RetryTimeout(limit), kgo.RequestRetries(int(limit / pause)), kgo.RetryBackoffFn(backoff)}
}

// acrossFailover repeats a read while a broker that it needs is gone. The client library gives up at a failed dial.
func acrossFailover[T any](ctx context.Context, read func() (T, error)) (T, error) {
	// The time counts from the first failure, because one attempt at a frozen broker can take all of it.
	for failures := new(outage); ; sleep.For(ctx, retryPause) {
		found, err := read()
		if err = firstCause(err); !transient(err) {
			return found, err
		}
		failures.note()
		if failures.outlastsFailover() {
			return found, err
		}
		if ctx.Err() != nil {
			return found, ctx.Err()
		}
	}
}

// retry is acrossFailover for an idempotent request about groups. It gives up if an unresponsive broker coordinates one of the
// groups, because that broker keeps them until its session expires.
func (c *Client) retry(ctx context.Context, groups []string, request func() error) error {
	_, err := acrossFailover(ctx, func() (struct{}, error) {
		err := request()
		// The request also fails if the library has merely sent its FindCoordinator to the unresponsive broker.
		if cause := c.watchdog.causeOf(err); cause != nil && len(c.coordinatedBy(ctx, cause, groups)) > 0 {
			return struct{}{}, cause // without the *net.OpError around it, the error is not transient
		}
		if transient(firstCause(err)) {
			// The library keeps a coordinator that it cannot dial, until that is gone from its list of brokers.
			_, _ = c.metadata(ctx, false)
		}
		return struct{}{}, err
	})
	return err
}

// coordinatedBy returns those of the groups that a broker coordinates.
func (c *Client) coordinatedBy(ctx context.Context, broker *UnresponsiveBroker, groups []string) map[string]bool {
	found := map[string]bool{}
	for id, coordinator := range c.admin.FindGroupCoordinators(ctx, groups...) {
		if brokerAddr(coordinator.Host, coordinator.Port) == broker.Address {
			found[id] = true
		}
	}
	return found
}

// topicAcrossFailover is topic for a caller that has no retry loop of its own.
func (c *Client) topicAcrossFailover(
	ctx context.Context, name, need string, create bool, partitions ...int32,
) (*kmsg.MetadataResponseTopic, error) {
	return acrossFailover(ctx, func() (*kmsg.MetadataResponseTopic, error) { return c.topic(ctx, name, need, create, partitions...) })
}

// outage is a series of failures. The zero value is none.
type outage struct{ since time.Time }

// note adds a failure, and reports whether it is the first.
func (o *outage) note() (isFirst bool) {
	isFirst = o.since.IsZero()
	if isFirst {
		o.since = time.Now()
	}
	return isFirst
}

func (o *outage) end() { o.since = time.Time{} }

// outlastsFailover requires a call of note.
func (o *outage) outlastsFailover() bool { return time.Since(o.since) > failoverTime }

// unknownBroker is the message of the client library's error for a broker that has left the metadata. The error is not exported.
const unknownBroker = "unknown broker"

func transient(err error) bool {
	if err == nil || errors.Is(err, kerr.UnknownTopicOrPartition) {
		return false
	}
	lostConnection := kgo.IsRetryableBrokerErr(err) && !errors.Is(err, context.DeadlineExceeded)
	if lostConnection || strings.HasSuffix(err.Error(), unknownBroker) {
		return true
	}
	return kerr.IsRetriable(err) || errors.As(err, new(*net.OpError)) || errors.Is(err, io.EOF)
}
