package api

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// A client and a node do not agree on TLS. Nothing was done. A call ends with such an error as soon as every endpoint
// has given one; it is an [ErrNoAnswer] too.
var (
	// ErrNodeCertificate: the client refuses the node's certificate. It wraps the error of crypto/x509.
	ErrNodeCertificate = errors.New("the node's certificate failed verification")
	// ErrClientCertificate: the node refuses the client's certificate, or wants one.
	ErrClientCertificate = errors.New("the node requires a valid client certificate signed by a CA that it trusts")
	// ErrScheme: the endpoint says http:// for a TLS port, or https:// for a plain one.
	ErrScheme = errors.New("the endpoint has the wrong scheme")
)

// handshakeTimeout is how long a node that takes a connection and says nothing holds up a call.
const handshakeTimeout = 5 * time.Second

func refusedTLS(err error) bool {
	return errors.Is(err, ErrNodeCertificate) || errors.Is(err, ErrClientCertificate) || errors.Is(err, ErrScheme)
}

// roundTrip makes a request, and names what went wrong with TLS.
func (c *Client) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, nameRefusal(req.URL.Host, err)
	}
	if resp.StatusCode == http.StatusUpgradeRequired && resp.TLS == nil {
		resp.Body.Close()
		return nil, fmt.Errorf("%w: %s uses TLS, use https://", ErrScheme, req.URL.Host)
	}
	return resp, nil
}

func nameRefusal(host string, err error) error {
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%s: %w: %w", host, ErrNodeCertificate, failed.Err)
	}
	if header, ok := errors.AsType[tls.RecordHeaderError](err); (ok && header.Conn != nil) || errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("%w: %s does not use TLS, use http:// or the node's https.addr", ErrScheme, host)
	}
	for op, ok := errors.AsType[*net.OpError](err); ok; op, ok = errors.AsType[*net.OpError](op.Err) {
		if op.Op == "remote error" && strings.Contains(op.Err.Error(), "certificate") { // alerts have no exported type
			return fmt.Errorf("%s: %w: %w", host, ErrClientCertificate, op.Err)
		}
	}
	return err
}

// dialTLS counts the handshake as a part of dialing, since no call was sent when it fails.
func (c *Client) dialTLS(ctx context.Context, network, addr string) (net.Conn, error) {
	raw, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	raw.SetDeadline(time.Now().Add(handshakeTimeout))
	conn, err := handshake(ctx, raw, addr, c.currentTLS())
	if err != nil {
		raw.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Addr: raw.RemoteAddr(), Err: err}
	}
	raw.SetDeadline(time.Time{})
	return conn, nil
}

func (c *Client) currentTLS() *tls.Config {
	config := cmp.Or(c.config.TLS, &tls.Config{})
	if c.config.CurrentRootCAs != nil {
		config = config.Clone()
		config.RootCAs = c.config.CurrentRootCAs()
	}
	return config
}

func handshake(ctx context.Context, raw net.Conn, addr string, given *tls.Config) (*tls.Conn, error) {
	host, _, _ := net.SplitHostPort(addr) // it was dialed
	config := given.Clone()
	asked := false
	config.ServerName = cmp.Or(given.ServerName, host)
	config.NextProtos = []string{"http/1.1"}
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		asked = true
		return certificateFor(request, given)
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil || !asked {
		return conn, err
	}
	return conn, confirmCertificateAccepted(conn, addr)
}

// certificateFor shows a certificate even where none fits. crypto/tls would show none then, and a node that does not
// insist would take the client for anonymous without saying why.
func certificateFor(request *tls.CertificateRequestInfo, config *tls.Config) (*tls.Certificate, error) {
	if config.GetClientCertificate != nil {
		return config.GetClientCertificate(request)
	}
	chosen := &tls.Certificate{}
	for i := range config.Certificates {
		if chosen = &config.Certificates[i]; request.SupportsCertificate(chosen) == nil {
			break
		}
	}
	return chosen, nil
}

// confirmCertificateAccepted asks something harmless. In TLS 1.3 a client learns only with the first answer that its certificate was
// refused, and a write that was under way by then could end with an unknown outcome.
func confirmCertificateAccepted(conn *tls.Conn, addr string) error {
	if _, err := fmt.Fprintf(conn, "HEAD /livez HTTP/1.1\r\nHost: %s\r\n\r\n", addr); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeaderBytes)), &http.Request{Method: http.MethodHead})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// refusals are the endpoints that did not agree on TLS during one call. One node's certificate may have ended while the
// others serve.
type refusals struct {
	by   map[int]bool
	last error
}

// all takes in how an endpoint failed, and says whether all of so many have refused.
func (r *refusals) all(endpoint, endpoints int, err error) bool {
	if !refusedTLS(err) {
		delete(r.by, endpoint)
		return false
	}
	if r.by == nil {
		r.by = map[int]bool{}
	}
	r.by[endpoint] = true
	r.last = err
	return len(r.by) == endpoints
}
