package connection

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/ops"
)

// ExplainNoAnswer adds the likely cause and a remedy to the error of a request to which no node has responded. Other errors, and the
// errors of a write that may have been executed, are returned unchanged. Text that wraps the error is dropped, so add context afterwards.
func ExplainNoAnswer(err error) error {
	if IsProviderOutage(err) {
		return fmt.Errorf("%w; try again when the provider is available, or log in with a password", oauth.ErrNoKeys)
	}
	silent, ok := errors.AsType[*api.NoAnswerError](err)
	if !ok || silent.Code != ops.NoLeader {
		return err
	}
	if why := ExplainUnreached(silent.Cause); why != nil {
		return why
	}
	return fmt.Errorf("no response: %w (%s)", silent.Cause, adviceForSilence(silent.Cause))
}

// adviceForSilence returns what to check after a request has reached a server, and no node has responded.
func adviceForSilence(cause error) string {
	switch {
	case errors.Is(cause, context.DeadlineExceeded):
		return "a node may hang, or the cluster may have no leader: check that most nodes are running, and list all nodes in --endpoints"
	case errors.Is(cause, io.EOF), errors.Is(cause, syscall.ECONNRESET):
		return "the server closed the connection: --endpoints takes the HTTP addresses of nodes, not Kafka or Raft addresses"
	}
	return "use --endpoints for other nodes"
}

// IsProviderOutage reports whether a node could not verify an OAuth token. It says so with the code NO_LEADER, since that is one on
// which clients of every release try another node.
func IsProviderOutage(err error) bool {
	e, ok := errors.AsType[*ops.Error](err)
	return ok && e.Code == ops.NoLeader && strings.Contains(e.Message, oauth.ErrNoKeys.Error())
}

// ExplainEach is ExplainNoAnswer for each part of an error that errors.Join made.
func ExplainEach(err error) error {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		return err
	}
	var all []error
	for _, one := range joined.Unwrap() {
		all = append(all, ExplainNoAnswer(one))
	}
	return errors.Join(all...)
}

// ExplainUnreached says why no connection was made, and what to do; nil for other errors.
func ExplainUnreached(err error) error {
	if cure := tlsCure(err); cure != "" {
		return fmt.Errorf("nothing was sent: %w; %s", err, cure)
	}
	dial, ok := errors.AsType[*net.OpError](err)
	switch {
	case !ok || dial.Op != "dial":
		return nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing is listening at %s: is the node running? (use --endpoints for other nodes)", dial.Addr)
	case dial.Addr == nil:
		return fmt.Errorf("no node is reachable: %w (use --endpoints for other nodes)", dial.Err)
	}
	return fmt.Errorf("%s is unreachable: %w (use --endpoints for other nodes)", dial.Addr, dial.Err)
}

// tlsCure is what to do where a node and this client did not agree on TLS; empty for other errors.
func tlsCure(err error) string {
	switch {
	case errors.Is(err, api.ErrScheme):
		return "change --endpoints"
	case errors.Is(err, api.ErrClientCertificate):
		return "use --cert-file and --key-file with a certificate signed by a CA in the node's tls.client.ca.file"
	case !errors.Is(err, api.ErrNodeCertificate):
		return ""
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "specify its CA with --ca-file or " + config.CAFileEnv
	case errors.As(err, new(x509.HostnameError)):
		return "use a host name from the certificate in --endpoints, or issue the node a certificate for this name"
	}
	return "replace the node's tls.cert.file, or correct this machine's clock"
}
