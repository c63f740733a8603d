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
	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// ClientConfig says how to reach a cluster. Endpoints is all that it needs.
type ClientConfig struct {
	// Endpoints are the URLs of nodes, http://host:port or https://host:port. Any node
	// answers any call; stale reads go to the first that answers.
	Endpoints []string
	// User and Password, or else Token, say who calls; without them it is the client's certificate, or nobody.
	User, Password, Token string
	// CurrentSecret, unless nil, is called for each request, and replaces the Password or the Token that is set.
	CurrentSecret func() string
	// Format of bodies; the zero value is JSON, [DefaultClientConfig] msgpack.
	Format wire.Format
	// AttemptTimeout bounds the wait for one node's answer. It should exceed the
	// 10 s that a node waits for an outcome. What is safe to repeat is asked of another
	// node as well after a second.
	AttemptTimeout time.Duration
	// RetryFor is how long after it has begun a call may start another attempt. Unless it is 0, a call that has reached
	// no node still tries each endpoint once. The call's context bounds all of it.
	RetryFor time.Duration
	// MaxAnswerBytes bounds an answer's body.
	MaxAnswerBytes int64
	// HTTP makes the requests; nil is a client of its own with enough idle
	// connections for many concurrent calls. Only that one sends concurrent commits together.
	HTTP *http.Client
	// TLS has the authorities to trust and the certificate to show at endpoints with
	// https://; nil trusts the system's authorities and shows none.
	TLS *tls.Config
	// CurrentRootCAs, unless nil, is called for each new connection, and replaces the RootCAs of TLS.
	CurrentRootCAs func() *x509.CertPool
}

// DefaultClientConfig is a client of these endpoints.
func DefaultClientConfig(endpoints ...string) ClientConfig {
	return ClientConfig{
		Endpoints: endpoints, Format: wire.Msgpack,
		AttemptTimeout: 15 * time.Second, RetryFor: 30 * time.Second, MaxAnswerBytes: 128 << 20,
	}
}

// Validate names the first field that is wrong.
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

// Client is the control plane over HTTP. It may be used from any goroutine. It
// tries again what is safe to try again, on one node after the other, and learns
// which of them leads, which saves the hop from a follower.
type Client struct {
	Operations
	config     ClientConfig
	http       *http.Client
	route      *router
	pin        *pin        // nil but for a Remote
	rack       string      // of a Remote
	coalescers []coalescer // by endpoint
	paths      pathChecks
	silence    time.Duration // tests lengthen it
	// doubled calls ask more than one node at this moment.
	doubled atomic.Int32
}

var _ ControlPlane = (*Client)(nil)

const (
	// maxIdleConns is how many concurrent calls to one node find a connection.
	maxIdleConns = 256
	// dialTimeout is how long a node that does not even refuse holds up a call.
	dialTimeout = 2 * time.Second
)

// NewClient reaches the cluster at the endpoints. It connects when it is first
// called.
func NewClient(config ClientConfig) (*Client, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	c := clientOver(config, config.HTTP)
	if c.http == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.MaxIdleConns = 0
		transport.MaxIdleConnsPerHost = maxIdleConns
		transport.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
		// the latter for the way through a proxy
		transport.DialTLSContext = c.dialTLS
		transport.TLSClientConfig = config.TLS.Clone()
		c.http = &http.Client{
			Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	}
	return c, nil
}

func clientOver(config ClientConfig, http *http.Client) *Client {
	c := &Client{config: config, http: http, route: newRouter(config.Endpoints),
		coalescers: make([]coalescer, len(config.Endpoints)), silence: defaultSilence}
	c.Operations = Operations{c}
	c.paths.running = map[int]*pathCheck{}
	c.paths.last = map[int]pathState{}
	return c
}

// Close lets go of idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// call is one call, with its request encoded once for all attempts.
type call struct {
	verb  *verb
	query string
	stale bool
	body  []byte
	// fenced says that the write may be repeated once its first attempt was cut off. See isFenced.
	fenced bool
}

func (c *Client) do(ctx context.Context, name string, req ops.Request, opts []Option) (any, error) {
	v := verbs[name]
	o, err := optionsOf(v, opts)
	if err != nil {
		return nil, err
	}
	answer, info, err := c.call(ctx, v, req, o.read)
	if o.info != nil {
		*o.info = info
	}
	return answer, err
}

// call carries out one call, in as many attempts as it takes and is safe. What must not be sent twice would wait for a
// frozen node, so a client that has not heard of any node finds one that answers first.
func (c *Client) call(ctx context.Context, v *verb, req ops.Request, read raftnode.ReadOptions) (_ any, _ Info, err error) {
	cl := call{verb: v, query: protocol.QueryOf(read), stale: read.Level == raftnode.Stale, fenced: isFenced(req)}
	if cl.body, err = encodeRequest(c.config.Format, req); err != nil {
		return nil, Info{}, protocol.RefusedField(err)
	}
	r := retries{client: c, call: &cl, began: time.Now()}
	if c.config.RetryFor > 0 && !r.repeatable() && !c.route.heard() {
		if _, err := c.ClusterStatus(ctx, &ClusterStatusRequest{}, Stale()); errors.Is(err, ErrNoAnswer) {
			return nil, Info{}, err // nothing was done
		}
	}
	return r.run(ctx)
}

// encodeRequest allocates the body once, at its size. It is not reused: an attempt may outlast its call.
func encodeRequest(f wire.Format, req ops.Request) (_ []byte, err error) {
	b := bufferPool.Get().(*buffers)
	defer b.release()
	b.out, err = wire.Append(f, b.out[:0], req)
	return slices.Clone(b.out), err
}
