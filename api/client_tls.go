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

// These errors mean that a client and a node could not agree on TLS, so the call was not executed. A call fails with one as soon as
// every endpoint has given such an error. Each is also an [ErrNoAnswer].
var (
	// ErrNodeCertificate: the client rejects the node's certificate. It wraps the error of crypto/x509.
	ErrNodeCertificate = errors.New("the node's certificate failed verification")
	// ErrClientCertificate: the node rejects the client's certificate, or requires one.
	ErrClientCertificate = errors.New("the node requires a valid client certificate signed by a CA that it trusts")
	// ErrScheme: the endpoint says http:// for a TLS port, or https:// for a plain one.
	ErrScheme = errors.New("the endpoint has the wrong scheme")
)

// handshakeTimeout bounds the delay from a node that accepts a connection and then stays silent, as a frozen process does.
const handshakeTimeout = 5 * time.Second

func isTLSFailure(err error) bool {
	return errors.Is(err, ErrNodeCertificate) || errors.Is(err, ErrClientCertificate) || errors.Is(err, ErrScheme)
}

// roundTrip sends a request, and turns failures of TLS into the errors above.
func (c *Client) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, classifyTLSError(req.URL.Host, err)
	}
	if resp.StatusCode == http.StatusUpgradeRequired && resp.TLS == nil {
		resp.Body.Close()
		return nil, fmt.Errorf("%w: %s uses TLS, use https://", ErrScheme, req.URL.Host)
	}
	if c.remote != nil {
		c.remote.countExchange(req, resp)
	}
	return resp, nil
}

// classifyTLSError wraps err in one of the errors above if it is a failure of TLS, and otherwise returns it unchanged.
func classifyTLSError(host string, err error) error {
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

// dialTLS connects and does the TLS handshake. It reports a failed handshake as a dial error, so that isConnectFailure knows that no
// request was sent.
func (c *Client) dialTLS(ctx context.Context, network, addr string) (net.Conn, error) {
	raw, err := c.dial(ctx, network, addr)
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

// handshake does the client's side of TLS. If the node has asked for a certificate, it also waits for the node's verdict on it.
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

// certificateFor chooses the certificate to present, and returns one even if none fits the node's request. crypto/tls would then
// present none, and a node that does not require one would treat the client as anonymous without saying why.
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

// confirmCertificateAccepted sends a harmless request. In TLS 1.3, a client learns only with the first response that its certificate
// was rejected. If that first request were a write, its outcome would be unknown.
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

// tlsFailures tracks the endpoints that could not agree on TLS during one call. One such failure does not end the call, because a
// single node's certificate may have expired while the others work.
type tlsFailures struct {
	endpoints map[int]bool
	last      error
}

// recordAndCheckAll records the error of an attempt, and reports whether the latest attempts at all endpoints have failed at TLS.
func (r *tlsFailures) recordAndCheckAll(endpoint, endpoints int, err error) bool {
	if !isTLSFailure(err) {
		delete(r.endpoints, endpoint)
		return false
	}
	if r.endpoints == nil {
		r.endpoints = map[int]bool{}
	}
	r.endpoints[endpoint] = true
	r.last = err
	return len(r.endpoints) == endpoints
}
