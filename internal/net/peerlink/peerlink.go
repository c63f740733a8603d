// Package peerlink connects one broker to another through any of its Kafka listeners, with or without TLS, and needs no
// configuration for it. Each broker makes a [Key] when it starts, and registers the public half with the control plane,
// which only brokers may do. A link is TLS 1.3 in which both sides prove that they hold a registered key.
//
//	dialer -> Preface
//	       <- one byte
//	       <> TLS handshake
//	       -> greeting
//	       <- one byte
//
// The dialer waits for each byte, so a listener that has read the preface has nothing else in its buffers.
package peerlink

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/gob"
	"errors"
	"io"
	"math/big"
	"net"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

// Preface begins a link. It is as long as the header of a TLS record, and is neither that nor the size of a Kafka request.
const Preface = "\xffCPB1"

const (
	// Timeout bounds the making of a link.
	Timeout = 3 * time.Second
	// maxGreetingBytes holds the longest subject of a certificate that TLS carries.
	maxGreetingBytes = 512 << 10
)

var errUnknownKey = errors.New("the peer's key does not belong to a known broker")

// Key identifies one run of a broker.
type Key struct {
	// Public is the half that others may know, as text.
	Public      string
	certificate tls.Certificate
	network     hostnet.Network
}

// NewKey makes a key for the system's network.
func NewKey() *Key { return NewKeyOn(hostnet.System) }

// NewKeyOn makes the key of a broker that dials on a network. Its certificate only carries it: nobody looks at names or dates.
func NewKeyOn(network hostnet.Network) *Key {
	public, private, _ := ed25519.GenerateKey(rand.Reader) // neither call fails with this source and template
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, _ := x509.CreateCertificate(rand.Reader, template, template, public, private)
	return &Key{textOf(public), tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, network}
}

func textOf(public ed25519.PublicKey) string { return base64.RawURLEncoding.EncodeToString(public) }

func (k *Key) config(trusts func(public string) bool) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{k.certificate}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, // there is no authority: the key itself is checked
		VerifyConnection: func(state tls.ConnectionState) error {
			public, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
			if !ok || !trusts(textOf(public)) {
				return errUnknownKey
			}
			return nil
		},
	}
}

// Dial returns a link to the broker at addr that has the public key, once that has accepted the greeting.
func (k *Key) Dial(ctx context.Context, addr, public string, greeting any) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := k.network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	link := tls.Client(conn, k.config(func(key string) bool { return key == public }))
	err = inOrder(conn,
		func() error { return write(conn, Preface) },
		func() error { return awaitAck(conn) },
		func() error { return link.HandshakeContext(ctx) },
		func() error { return gob.NewEncoder(link).Encode(greeting) },
		func() error { return awaitAck(link) })
	if err != nil {
		conn.Close()
		return nil, err
	}
	return link, nil
}

// Accept completes a link whose preface has been read, and decodes its greeting. The caller closes conn after an error.
func (k *Key) Accept(ctx context.Context, conn net.Conn, trusts func(public string) bool, greeting any) (net.Conn, error) {
	link := tls.Server(conn, k.config(trusts))
	err := inOrder(conn,
		func() error { return write(conn, ack) },
		func() error { return link.HandshakeContext(ctx) },
		func() error { return gob.NewDecoder(io.LimitReader(link, maxGreetingBytes)).Decode(greeting) },
		func() error { return write(link, ack) })
	if err != nil {
		return nil, err
	}
	return link, nil
}

// inOrder runs the steps within Timeout, up to the first error.
func inOrder(conn net.Conn, steps ...func() error) error {
	conn.SetDeadline(time.Now().Add(Timeout))
	defer conn.SetDeadline(time.Time{})
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

const ack = "\x01"

func write(to io.Writer, text string) error {
	_, err := io.WriteString(to, text)
	return err
}

func awaitAck(from io.Reader) error {
	var got [len(ack)]byte
	if _, err := io.ReadFull(from, got[:]); err != nil {
		return err
	}
	if string(got[:]) != ack {
		return errors.New("the peer is not a cpnode broker")
	}
	return nil
}
