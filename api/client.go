package api

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// ClientConfig says how to reach a cluster. Only Endpoints is required.
type ClientConfig struct {
	// Endpoints are the URLs of nodes, http://host:port or https://host:port. Any node accepts any call. Stale reads go to the first
	// one that responds.
	Endpoints []string
	// User and Password, or else Token, authenticate the caller. Without them the caller is the subject of the client's certificate, or
	// anonymous.
	User, Password, Token string
	// CurrentSecret, unless nil, is called for each request, and replaces the Password or the Token that is set.
	CurrentSecret func() string
	// Format is the encoding of bodies. The zero value is JSON; [DefaultClientConfig] uses msgpack.
	Format wire.Format
	// AttemptTimeout bounds the wait for one node's response. It should exceed the 10 s for which a node waits for the outcome of a
	// write. A read or an idempotent write that has no response after a second is also sent to another node.
	AttemptTimeout time.Duration
	// RetryFor is how long after it has begun a call may start another attempt. Unless it is 0, a call that has reached
	// no node still tries each endpoint once. The call's context bounds all of it.
	RetryFor time.Duration
	// MaxAnswerBytes bounds the body of a response.
	MaxAnswerBytes int64
	// HTTP sends the requests. If it is nil, the Client creates one with enough idle connections for many concurrent calls. Only then
	// does it combine concurrent commits into one request.
	HTTP *http.Client
	// TLS has the CAs to trust and the certificate to present at endpoints with https://. If it is nil, the client trusts the system's
	// CAs and presents no certificate.
	TLS *tls.Config
	// CurrentRootCAs, unless nil, is called for each new connection, and replaces the RootCAs of TLS.
	CurrentRootCAs func() *x509.CertPool

	networkSetting //nolint:unused // package hostnet calls its methods
}

// networkSetting lets the simulator replace the network.
type networkSetting = hostnet.Setting //nolint:unused // as for its field

// DefaultClientConfig returns the default configuration for these endpoints.
func DefaultClientConfig(endpoints ...string) ClientConfig {
	return ClientConfig{
		Endpoints: endpoints, Format: wire.Msgpack,
		AttemptTimeout: 15 * time.Second, RetryFor: 30 * time.Second, MaxAnswerBytes: 128 << 20,
	}
}

// Validate returns an error that names the first invalid field.
func (c *ClientConfig) Validate() error {
	if len(c.Endpoints) == 0 {
		return configerr.Errorf("Endpoints", "at least one is required")
	}
	for _, endpoint := range c.Endpoints {
		u, err := url.Parse(endpoint)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
			return configerr.Errorf("Endpoints", "%q is not http://host:port", endpoint)
		}
	}
	switch {
	case c.User != "" && c.Token != "":
		return configerr.Errorf("Token", "set a token or a user, not both")
	case c.AttemptTimeout <= 0:
		return configerr.Errorf("AttemptTimeout", "must be positive")
	case c.TLS != nil && c.HTTP != nil:
		return configerr.Errorf("TLS", "cannot be combined with HTTP; set it in the transport of that client")
	case c.RetryFor < 0:
		return configerr.Errorf("RetryFor", "must not be negative")
	case c.MaxAnswerBytes <= 0:
		return configerr.Errorf("MaxAnswerBytes", "must be positive")
	}
	return nil
}

// Client calls the control plane over HTTP. It is safe for concurrent use. It retries the calls that are safe to retry, on one node
// after the other. It also learns which node is the leader, which saves the hop through a follower.
type Client struct {
	Operations
	config ClientConfig
	http   *http.Client
	route  *router
	// pin is nil unless the Client belongs to a Remote.
	pin *pin
	// remote is that Remote, or nil.
	remote     *Remote
	coalescers []coalescer // by endpoint
	paths      pathChecks
	// silence is defaultSilence, except in tests.
	silence time.Duration
	// hedged counts the calls that are waiting for more than one node at this moment.
	hedged atomic.Int32
}

var _ ControlPlane = (*Client)(nil)

const (
	// maxIdleConns is how many concurrent calls to one node can reuse a connection.
	maxIdleConns = 256
	// dialTimeout bounds the delay from a node that neither accepts nor refuses a connection.
	dialTimeout = 2 * time.Second
)

// NewClient returns a client of the cluster at the configured endpoints. It connects at its first call.
func NewClient(config ClientConfig) (*Client, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	c := newClientWith(config, config.HTTP)
	if c.http == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.MaxIdleConns = 0
		transport.MaxIdleConnsPerHost = maxIdleConns
		transport.DialContext = c.dial
		transport.DialTLSContext = c.dialTLS
		// net/http does not use DialTLSContext for a connection through a proxy.
		transport.TLSClientConfig = config.TLS.Clone()
		c.http = &http.Client{
			Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	}
	return c, nil
}

func (c *Client) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return hostnet.Of(&c.config).Dial(ctx, addr)
}

// newClientWith returns a client that sends its requests with the given HTTP client.
func newClientWith(config ClientConfig, http *http.Client) *Client {
	c := &Client{config: config, http: http, route: newRouter(config.Endpoints),
		coalescers: make([]coalescer, len(config.Endpoints)), silence: defaultSilence}
	c.Operations = Operations{c}
	c.paths.running = map[int]*pathCheck{}
	c.paths.last = map[int]pathState{}
	return c
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// call is one call, with its request encoded once for all attempts.
type call struct {
	verb  *verb
	query string
	stale bool
	body  []byte
	// inlineBytes is the part of body that is inline records.
	inlineBytes int64
	// repeatable says that the write may be sent again after its first attempt was cut off, because the control plane rejects
	// duplicates of it. See isFenced.
	repeatable bool
	// mayUndoLater says that a delayed attempt of the write could undo a later one. See awaitOtherAttempts.
	mayUndoLater bool
	// plainJSON says that the route is no operation, and has the bodies of encoding/json. See askConsole.
	plainJSON bool
}

// do implements caller: it applies the options, executes the named operation over HTTP, and stores the response's Info if an option
// asks for it.
func (c *Client) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	v := verbs[name]
	o, err := optionsOf(v, opts)
	if err != nil {
		return nil, err
	}
	if o.visible {
		filtering := *v
		filtering.filters = true
		v = &filtering
	}
	response, info, err := c.call(ctx, v, req, o.read)
	if o.info != nil {
		*o.info = info
	}
	return response, err
}

// call executes one call, in as many attempts as are needed and safe.
func (c *Client) call(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (_ any, _ Info, err error) {
	cl := call{verb: v, query: protocol.QueryOf(read), stale: read.Level == raftnode.Stale, repeatable: isFenced(req)}
	cl.inlineBytes = inlineBytesOf(req)
	if v.filters {
		cl.query = consoleQuery(read.Level)
	}
	cl.mayUndoLater = c.pin != nil && setsTopicConfig(req) // only for the writes of a Remote is the delay bounded
	if cl.body, err = encodeRequest(c.config.Format, req); err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	r := retries{client: c, call: &cl, began: time.Now()}
	// A write that is not idempotent can be sent only once, and would wait for its whole timeout at a frozen node. So a client that has
	// had no response yet first finds a live node with a read, which may be hedged.
	if c.config.RetryFor > 0 && !r.isIdempotent() && !c.route.hasHeardFromNode() {
		if _, err := c.ClusterStatus(ctx, &ClusterStatusRequest{}, Stale()); errors.Is(err, ErrNoAnswer) {
			// The write has not been sent.
			return nil, Info{}, err
		}
	}
	return r.run(ctx)
}

// encodeRequest returns a body that is allocated once, at its final size. The body is not pooled, because a hedged attempt may still
// read it after its call has returned.
func encodeRequest(f wire.Format, req ops.Request) (_ []byte, err error) {
	b := bufferPool.Get().(*buffers)
	defer b.release()
	b.out, err = wire.Append(f, b.out[:0], req)
	return slices.Clone(b.out), err
}
