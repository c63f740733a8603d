package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/singleflight"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// suspectAfter is how long a response may take before its broker is probed.
	suspectAfter = time.Second
	// livenessTimeout is how long a broker may take to respond to a probe.
	livenessTimeout = 3 * time.Second
	// probeConnections is how many connections a probe opens at most, at intervals of probeStagger. Behind a load balancer, one of them may
	// lead to a frozen broker although the slow request has reached a healthy one.
	probeConnections = 3
	probeStagger     = 500 * time.Millisecond
)

// UnresponsiveBroker is the error of a request to a broker that responds to nothing: its process is frozen, or its machine is unreachable.
type UnresponsiveBroker struct {
	ID      int32  `json:"broker_id"` // Unknown for a bootstrap address
	Address string `json:"address"`
}

// Error names the broker.
func (b *UnresponsiveBroker) Error() string {
	if b.ID == Unknown {
		return fmt.Sprintf("the broker at %s does not respond", b.Address)
	}
	return fmt.Sprintf("broker %d at %s does not respond", b.ID, b.Address)
}

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// watchdog bounds the wait for an unresponsive broker, for all connections of a Client.
//
// A timeout cannot tell a frozen broker from a slow request, such as a large listing or a lookup in a slow object store. So when a
// response is late, the watchdog probes the broker with ApiVersions on a new connection, which a live broker serves from memory. If the
// probe times out too, the request fails with an UnresponsiveBroker. So does each later request, immediately, until a probe succeeds.
type watchdog struct {
	dial   dialFunc
	ctx    context.Context // ends the probes
	stop   context.CancelFunc
	probes singleflight.Group // by address

	// mu guards both maps, whose keys are addresses.
	mu           sync.Mutex
	unresponsive map[string]bool
	brokerIDs    map[string]int32
}

var _ kgo.HookBrokerConnect = (*watchdog)(nil)

func newWatchdog(dial dialFunc) *watchdog {
	ctx, stop := context.WithCancel(context.Background())
	return &watchdog{dial: dial, ctx: ctx, stop: stop, unresponsive: map[string]bool{}, brokerIDs: map[string]int32{}}
}

// adminOptions watch every response. The library does not retry the error at the same broker, but tries another broker if any can serve
// the request.
func (w *watchdog) adminOptions() []kgo.Opt { return w.options(false) }

// streamOptions are for a producer or consumer, whose requests wait for long by design. They watch only the first response of a
// connection. The error is a failed dial, so the library retries until another broker has taken over.
func (w *watchdog) streamOptions() []kgo.Opt { return w.options(true) }

func (w *watchdog) options(isStream bool) []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(w), kgo.Dialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
		c := &watchedConn{watchdog: w, addr: addr, isStream: isStream}
		if err := c.open(ctx); err != nil {
			return nil, err
		}
		return c, nil
	})}
}

// OnBrokerConnect records the broker's ID, which the dialer does not receive.
func (w *watchdog) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if broker.NodeID >= 0 { // bootstrap addresses have negative IDs
		w.brokerIDs[brokerAddr(broker.Host, broker.Port)] = broker.NodeID
	}
}

func brokerAddr(host string, port int32) string { return net.JoinHostPort(host, fmt.Sprint(port)) }

// causeOf returns the unresponsive broker that has caused err, or nil if err has another cause.
func (w *watchdog) causeOf(err error) *UnresponsiveBroker {
	cause, ok := errors.AsType[*UnresponsiveBroker](firstCause(err))
	if !ok {
		return nil
	}
	return w.describe(cause.Address) // the ID may have become known since
}

func (w *watchdog) describe(addr string) *UnresponsiveBroker {
	w.mu.Lock()
	defer w.mu.Unlock()
	id, ok := w.brokerIDs[addr]
	if !ok {
		id = Unknown
	}
	return &UnresponsiveBroker{ID: id, Address: addr}
}

func (w *watchdog) isUnresponsive(addr string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.unresponsive[addr]
}

// watch probes a broker from suspectAfter on, and calls abort if the broker is unresponsive. done ends the watch.
func (w *watchdog) watch(addr string, abort func()) (done func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	timer := time.AfterFunc(suspectAfter, func() {
		for ; ctx.Err() == nil; sleep.For(ctx, suspectAfter) {
			isSilent := w.isUnresponsive(addr) || !w.probe(addr)
			if isSilent && ctx.Err() == nil {
				abort()
				return
			}
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// probe reports whether a broker responds within livenessTimeout, and records the result. Concurrent calls share one probe.
func (w *watchdog) probe(addr string) bool {
	result, _, _ := w.probes.Do(addr, func() (any, error) {
		ctx, cancel := context.WithTimeout(w.ctx, livenessTimeout)
		defer cancel()
		for i := range probeConnections {
			go func() {
				if sleep.For(ctx, time.Duration(i)*probeStagger) == nil && w.respondsOnNewConnection(ctx, addr) {
					cancel()
				}
			}()
		}
		<-ctx.Done()
		isSilent := errors.Is(ctx.Err(), context.DeadlineExceeded)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.unresponsive[addr] = isSilent
		return !isSilent, nil
	})
	return result == true
}

// respondsOnNewConnection also counts a refusal or a reset as a response, because the library handles those without delay.
func (w *watchdog) respondsOnNewConnection(ctx context.Context, addr string) bool {
	conn, err := w.dial(ctx, addr)
	if err != nil {
		return !isTimeout(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("cpnode-probe")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)
	if _, err := conn.Write(request); err == nil {
		_, _ = conn.Read(make([]byte, probeResponseBytes))
	}
	return ctx.Err() == nil
}

// probeResponseBytes holds a whole response, because closing a connection with unread bytes resets the connection.
const probeResponseBytes = 4 << 10

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// watchedConn is a connection that fails when the watchdog finds its broker unresponsive.
type watchedConn struct {
	net.Conn
	watchdog *watchdog
	addr     string
	isStream bool // see streamOptions

	hasResponded atomic.Bool
	isAborted    atomic.Bool
}

func (c *watchedConn) open(ctx context.Context) (err error) {
	w := c.watchdog
	if w.isUnresponsive(c.addr) {
		go w.probe(c.addr) // the broker may have recovered
		return c.failure()
	}
	// A dial hangs if the machine is unreachable, and also in the TLS handshake with a frozen process.
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	defer w.watch(c.addr, func() {
		c.isAborted.Store(true)
		cancel()
	})()
	c.Conn, err = w.dial(ctx, c.addr)
	if err != nil && c.isAborted.Load() {
		return c.failure()
	}
	return err
}

// Read relies on the library to read only while a response is due.
func (c *watchedConn) Read(p []byte) (int, error) {
	if c.isStream && c.hasResponded.Load() {
		return c.Conn.Read(p)
	}
	abort := func() {
		c.isAborted.Store(true)
		_ = c.Close()
	}
	if c.watchdog.isUnresponsive(c.addr) { // another connection has waited for this broker already
		abort()
	}
	defer c.watchdog.watch(c.addr, abort)()
	n, err := c.Conn.Read(p)
	if err != nil && c.isAborted.Load() {
		return n, c.failure()
	}
	c.hasResponded.Store(true)
	return n, err
}

// failure is a *net.OpError, whose Op selects the library's reaction.
func (c *watchedConn) failure() error {
	op := "probe"
	if c.isStream {
		op = "dial"
	}
	return &net.OpError{Op: op, Err: c.watchdog.describe(c.addr)}
}
