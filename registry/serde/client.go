package serde

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/registry/format"
)

const (
	// requestTimeout is above the time that a registry takes to give up on a registration.
	requestTimeout = 15 * time.Second
	// maxResponseBytes has room for the names of a few hundred thousand subjects.
	maxResponseBytes = 32 << 20
)

// Latest stands for a subject's newest version.
const Latest = -1

// ErrNoRegistry: the server at the URL is not a schema registry, or has it turned off.
var ErrNoRegistry = errors.New("the server has no schema registry")

// Config says where a registry is, and who calls it.
type Config struct {
	// URLs are tried in order until one responds.
	URLs []string
	// User and Password are for basic authentication, and Token for bearer authentication.
	User, Password, Token string
	// CurrentSecret, unless nil, is called for each request, and replaces the Password or the Token that is set.
	CurrentSecret func() string
	// TLS is for https URLs; nil uses the system's CAs.
	TLS *tls.Config
	// Transport replaces the network, and with it TLS.
	Transport http.RoundTripper
}

// Client is a registry's client that keeps the schemas it has parsed. It is safe for concurrent use.
type Client struct {
	*sr.Client
	transport http.RoundTripper
	cache     cache
	misses    misses
}

// New returns a client. It makes no request.
func New(c Config) (*Client, error) {
	if len(c.URLs) == 0 {
		return nil, errors.New("the URL of the registry is missing")
	}
	for _, text := range c.URLs {
		if u, err := url.Parse(text); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
			return nil, errors.New("a registry's URL must be http://host:port or https://host:port, without credentials")
		}
	}
	transport := c.Transport
	if transport == nil {
		own := http.DefaultTransport.(*http.Transport).Clone()
		own.TLSClientConfig = c.TLS.Clone()
		transport = own
	}
	options := []sr.ClientOpt{sr.URLs(c.URLs...), sr.UserAgent("cpnode"), sr.BearerToken(c.Token), sr.HTTPClient(&http.Client{
		Transport: checkedTransport{transport}, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	})}
	if c.User != "" {
		options = append(options, sr.BasicAuth(c.User, c.Password))
	}
	if c.CurrentSecret != nil {
		options = append(options, sr.PreReq(c.renewLogin))
	}
	client, err := sr.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return &Client{Client: client, transport: transport, cache: cache{now: time.Now}}, nil
}

func (c *Config) renewLogin(r *http.Request) error {
	switch {
	case c.User != "":
		r.SetBasicAuth(c.User, c.CurrentSecret())
	case c.Token != "":
		r.Header.Set("Authorization", "Bearer "+c.CurrentSecret())
	}
	return nil
}

// Close closes idle connections.
func (c *Client) Close() { (&http.Client{Transport: c.transport}).CloseIdleConnections() }

// checkedTransport bounds responses, which package sr reads whole.
type checkedTransport struct{ http.RoundTripper }

func (t checkedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}

// Explain words an error of package sr for people. A 404 that is not a registry's becomes ErrNoRegistry.
func Explain(err error) error {
	response, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case !ok || response.ErrorCode != 0:
		return err
	case response.StatusCode == http.StatusNotFound:
		return ErrNoRegistry
	}
	return fmt.Errorf("the schema registry responded with HTTP %d: %.200s", response.StatusCode, response.Raw)
}

// resolver fetches a schema's references, each once.
type resolver struct {
	client  *sr.Client
	sources map[sr.SubjectVersion]*format.Source
	bytes   int
}

// parse returns a schema with the size of its text and that of its references.
func (c *Client) parse(ctx context.Context, schema sr.Schema) (*format.Schema, int, error) {
	r := resolver{client: c.Client, sources: map[sr.SubjectVersion]*format.Source{}}
	source := &format.Source{}
	// A version that was soft-deleted can still be referenced.
	if err := r.fill(sr.WithParams(ctx, sr.ShowDeleted), source, schema); err != nil {
		return nil, 0, err
	}
	parsed, err := format.ParseStored(source)
	if err != nil {
		return nil, r.bytes, invalidSchema{err}
	}
	return parsed, r.bytes, nil
}

// invalidSchema is a fault of a schema, and not of the way to it.
type invalidSchema struct{ error }

func (e invalidSchema) Unwrap() error { return e.error }

func (r *resolver) fill(ctx context.Context, source *format.Source, schema sr.Schema) error {
	source.Type, source.Text = format.Type(schema.Type.String()), schema.Schema
	r.bytes += len(schema.Schema)
	if r.bytes > format.MaxTotalBytes || len(r.sources) > format.MaxReferences {
		return invalidSchema{fmt.Errorf("the schema has more than %d references, or more than %d bytes with them",
			format.MaxReferences, format.MaxTotalBytes)}
	}
	for _, reference := range schema.References {
		resolved, err := r.resolve(ctx, sr.SubjectVersion{Subject: reference.Subject, Version: reference.Version})
		if err != nil {
			return err
		}
		source.References = append(source.References, format.Reference{Name: reference.Name, Source: resolved})
	}
	return nil
}

func (r *resolver) resolve(ctx context.Context, v sr.SubjectVersion) (*format.Source, error) {
	if source := r.sources[v]; source != nil {
		return source, nil
	}
	found, err := r.client.SchemaByVersion(ctx, v.Subject, v.Version)
	if err != nil {
		return nil, fmt.Errorf("reference to version %d of %q: %w", v.Version, v.Subject, Explain(err))
	}
	source := &format.Source{}
	r.sources[v] = source // before its own references, so that a cycle ends
	return source, r.fill(ctx, source, found.Schema)
}
