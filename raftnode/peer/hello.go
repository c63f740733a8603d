package peer

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// Every connection to the raft port begins with a hello, an answer to it and,
// where there is a shared secret, a proof:
//
//	hello   | kind 1 | version 1 | length 2 | JSON |
//	answer  | length 2 | JSON | with a secret: MAC 32 |
//	proof   | with a secret: MAC 32 |
//
// The kind says what the connection is for. A MAC is over who makes it, the hello
// and the answer, both of which hold a nonce.
//
// What follows has bounds and deadlines of its kind. Only the wait for a peer's next
// message has none: TCP keep-alive ends it when the peer is gone.
const networkVersion = 2

// Kind is what a connection is for.
type Kind byte

// Kinds of connections. Numbers are append-only; 4 was used by version 1.
const (
	KindRaft    Kind = 1 // raft's own messages
	KindTerm    Kind = 2 // term questions
	KindForward Kind = 3 // requests for the leader
	KindControl Kind = 5 // what nodes ask each other about themselves
	KindState   Kind = 6 // a state, for a node whose own is damaged
)

// Verdict is whether a connection is taken, or why not.
type Verdict byte

// Verdicts on a hello. Numbers are append-only.
const (
	Accepted       Verdict = 0
	RefusedVersion Verdict = 1
	RefusedCluster Verdict = 2
	RefusedMember  Verdict = 3
	RefusedForming Verdict = 4
	RefusedKind    Verdict = 5
	RefusedWant    Verdict = 6
	RefusedSecret  Verdict = 7
	RefusedTLS     Verdict = 8 // said without TLS, by whoever that is
)

// ErrRefused is wrapped by the errors of connections that the other side, or this
// one on hearing its answer, refused.
var ErrRefused = errors.New("connection refused")

// Party is what each side says of itself.
type Party struct {
	Cluster  ClusterID  `json:"cluster"`
	NodeID   string     `json:"node_id"`
	Instance InstanceID `json:"instance"`
	Addr     string     `json:"addr"`            // where it is reached
	Nonce    []byte     `json:"nonce,omitempty"` // with a shared secret
}

// ServerID is what raft knows the party by.
func (p *Party) ServerID() raft.ServerID { return ServerID(p.NodeID, p.Instance) }

// Hello is what the side that dials says first.
type Hello struct {
	Party
	// Want is whom it means to talk to; empty for whoever answers, which only
	// connections of KindControl may leave open.
	Want raft.ServerID `json:"want,omitempty"`
	// TrimsSecret asks for the shared secret without its file's byte-order mark. Earlier releases count the mark as
	// part of the secret and ignore this field, so the dialer accepts a MAC of either form.
	TrimsSecret bool `json:"trims_secret,omitempty"`
}

// answer is what the other side says to a hello.
type answer struct {
	Party
	Verdict Verdict `json:"verdict"`
}

const (
	greetingLimit = 1024 // bytes of JSON in a hello or an answer
	nonceSize     = 32
	tlsHandshake  = 0x16 // first byte of what a TLS client says
)

// writeGreeting writes head, length and JSON, and returns the bytes.
func writeGreeting(w io.Writer, head []byte, v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if len(data) > greetingLimit {
		return nil, fmt.Errorf("handshake of %d bytes exceeds the limit of %d", len(data), greetingLimit)
	}
	frame := append(binary.BigEndian.AppendUint16(head, uint16(len(data))), data...)
	_, err = w.Write(frame)
	return frame, err
}

// readGreeting reads length and JSON after head, which was read, and returns the
// bytes of all.
func readGreeting(r io.Reader, head []byte, v any) ([]byte, error) {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(length[:]))
	if n > greetingLimit {
		return nil, fmt.Errorf("handshake of %d bytes exceeds the limit of %d", n, greetingLimit)
	}
	frame := append(append(head, length[:]...), make([]byte, n)...)
	if _, err := io.ReadFull(r, frame[len(frame)-n:]); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(frame[len(frame)-n:], v); err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}
	return frame, nil
}

// check refuses what no node says.
func (p *Party) check() error {
	if !ValidNodeID(p.NodeID) {
		return fmt.Errorf("%q is not a valid node ID", p.NodeID)
	}
	if err := ValidAddr(p.Addr, false); err != nil {
		return fmt.Errorf("node %s: %w", p.NodeID, err)
	}
	return nil
}

// agrees says whether the party has a shared secret where this node has one.
func (p *Party) agrees(secret []byte) error {
	switch {
	case secret != nil && len(p.Nonce) != nonceSize:
		return fmt.Errorf("node %s has no shared secret, this node has one", p.NodeID)
	case secret == nil && len(p.Nonce) > 0:
		return fmt.Errorf("node %s has a shared secret, this node has none", p.NodeID)
	}
	return nil
}

func newNonce() []byte {
	nonce := make([]byte, nonceSize)
	rand.Read(nonce) // never fails
	return nonce
}

// Who makes a MAC, so that neither side can send the other its own.
const (
	macDialer   = "cpnode dialer\n"
	macAcceptor = "cpnode acceptor\n"
)

func mac(secret []byte, who string, helloFrame, answerFrame []byte) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write([]byte(who))
	h.Write(helloFrame)
	h.Write(answerFrame)
	return h.Sum(nil)
}

// readMAC reads a MAC and returns the one of secrets that made it.
func readMAC(r io.Reader, who string, helloFrame, answerFrame []byte, secrets ...[]byte) ([]byte, error) {
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(r, got); err != nil {
		return nil, fmt.Errorf("shared secret authentication: %w", err)
	}
	for _, secret := range secrets {
		if hmac.Equal(got, mac(secret, who, helloFrame, answerFrame)) {
			return secret, nil
		}
	}
	return nil, errors.New("the shared secrets differ")
}
