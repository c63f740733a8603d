package main

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/ops"
)

// explainNoAnswer says what a person wants to know when no node has answered; other
// errors, and those of a write that may have been carried out, are left as they are. What is
// wrapped around a missing answer is dropped, so call it before adding words of your own.
func explainNoAnswer(err error) error {
	silent, ok := errors.AsType[*api.NoAnswerError](err)
	if !ok || silent.Code != ops.NoLeader {
		return err
	}
	if why := explainUnreached(silent.Cause); why != nil {
		return why
	}
	return fmt.Errorf("no answer: %w (--endpoints names others)", silent.Cause)
}

// explainEach is explainNoAnswer for each part of an error that errors.Join made.
func explainEach(err error) error {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		return err
	}
	var all []error
	for _, one := range joined.Unwrap() {
		all = append(all, explainNoAnswer(one))
	}
	return errors.Join(all...)
}

// explainUnreached says why no connection was made, and what to do; nil for other errors.
func explainUnreached(err error) error {
	if cure := tlsCure(err); cure != "" {
		return fmt.Errorf("nothing was sent: %w; %s", err, cure)
	}
	dial, ok := errors.AsType[*net.OpError](err)
	switch {
	case !ok || dial.Op != "dial":
		return nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens at %s: is the node running? (--endpoints names others)", dial.Addr)
	case dial.Addr == nil:
		return fmt.Errorf("no node was reached: %w (--endpoints names others)", dial.Err)
	}
	return fmt.Errorf("%s was not reached: %w (--endpoints names others)", dial.Addr, dial.Err)
}

// tlsCure is what to do where a node and this client did not agree on TLS; empty for other errors.
func tlsCure(err error) string {
	switch {
	case errors.Is(err, api.ErrScheme):
		return "change --endpoints"
	case errors.Is(err, api.ErrClientCertificate):
		return "give --cert-file and --key-file from an authority in the node's tls.client.ca.file"
	case !errors.Is(err, api.ErrNodeCertificate):
		return ""
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "give its authority with --ca-file or " + config.CAFileEnv
	case errors.As(err, new(x509.HostnameError)):
		return "use a name in --endpoints that the certificate bears, or give the node one with this name"
	}
	return "replace the node's tls.cert.file, or set this machine's clock"
}
