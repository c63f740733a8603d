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

// networkVersion is the version of the handshake with which every connection to the raft port begins. The dialer sends a
// hello, the acceptor responds, and, if there is a shared secret, the dialer sends a proof:
//
//	hello     | kind 1 | version 1 | length 2 | JSON |
//	response  | length 2 | JSON | with a secret: MAC 32 |
//	proof     | with a secret: MAC 32 |
//
// The numbers are sizes in bytes. The kind selects the protocol that follows. Each MAC covers the sender's role, the
// hello and the response. Both of those contain a nonce, so a MAC cannot be replayed.
//
// If both sides agree, the protocol travels in the blocks of a compression.Conn. The handshake decides that, and no feature level, so a
// node never receives blocks that it cannot decode.
//
// Each protocol has its own size limits and deadlines. Only the wait for the next request has no deadline: TCP
// keep-alive ends it if the other node is gone.
const networkVersion = 2

// Kind is the protocol that a connection carries after its handshake.
type Kind byte

// Kinds of connections. Numbers are append-only; 4 was used by version 1.
const (
	KindRaft    Kind = 1 // raft's RPCs
	KindTerm    Kind = 2 // term requests for linearizable reads
	KindForward Kind = 3 // requests that are forwarded to the leader
	KindControl Kind = 5 // status reports and membership requests
	KindState   Kind = 6 // a copy of the state, for a node whose own is damaged
)

// carriesCommits reports whether connections of this kind carry the metadata of record batches. That metadata is most of the cross-zone
// traffic, and compresses to a fraction of its size.
func (k Kind) carriesCommits() bool { return k == KindRaft || k == KindForward }

// Verdict tells the dialer that its connection is accepted, or why it is rejected.
type Verdict byte

// Verdicts on a hello. Numbers are append-only.
const (
	Accepted       Verdict = 0
	RefusedVersion Verdict = 1 // the handshake versions differ
	RefusedCluster Verdict = 2 // the nodes belong to different clusters
	RefusedMember  Verdict = 3 // the dialer is not a member
	RefusedForming Verdict = 4 // the acceptor has not joined a cluster yet
	RefusedKind    Verdict = 5 // the acceptor has no handler for the Kind
	RefusedWant    Verdict = 6 // the acceptor is not the server in Hello.Want
	RefusedSecret  Verdict = 7 // only one side has a shared secret
	RefusedTLS     Verdict = 8 // only one side uses TLS; sent in plaintext, and not authenticated
)

// ErrRefused is wrapped by the error of a connection that was rejected in the handshake, by either side.
var ErrRefused = errors.New("connection refused")

// Party is the identity that each side presents in the handshake.
type Party struct {
	Cluster  ClusterID  `json:"cluster"`
	NodeID   string     `json:"node_id"`
	Instance InstanceID `json:"instance"`
	Addr     string     `json:"addr"`            // its advertised raft address
	Nonce    []byte     `json:"nonce,omitempty"` // set only with a shared secret
}

// ServerID returns the party's raft server ID.
func (p *Party) ServerID() raft.ServerID { return ServerID(p.NodeID, p.Instance) }

// Hello is the first message of the handshake, which the dialer sends.
type Hello struct {
	Party
	// Want is the server that the dialer intends to reach. Empty means any node, which is allowed only for KindControl.
	Want raft.ServerID `json:"want,omitempty"`
	// TrimsSecret is set by every dialer that has a shared secret. Without it, an acceptor of release 0.8.0 counts the
	// byte-order mark of its file as part of the secret.
	TrimsSecret bool `json:"trims_secret,omitempty"`
	// Compresses offers to compress the connection after the handshake.
	Compresses bool `json:"compresses,omitempty"`
}

// helloResponse is the acceptor's response to a Hello.
type helloResponse struct {
	Party
	Verdict Verdict `json:"verdict"`
	// Compresses accepts the offer in Hello.Compresses.
	Compresses bool `json:"compresses,omitempty"`
}

const (
	greetingLimit = 1024 // maximum bytes of JSON in a hello or its response
	nonceSize     = 32
	tlsHandshake  = 0x16 // the first byte that a TLS client sends
)

// writeGreeting writes one handshake message: head, a two-byte length, and v as JSON. It returns the written bytes, for
// the MAC.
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

// readGreeting reads the length and JSON of one handshake message into v. head holds the bytes that the caller has
// already read. It returns the whole message, including head, for the MAC.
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

// validate returns an error if the party's node ID or address is malformed.
func (p *Party) validate() error {
	if !ValidNodeID(p.NodeID) {
		return fmt.Errorf("%q is not a valid node ID", p.NodeID)
	}
	if err := ValidAddr(p.Addr, false); err != nil {
		return fmt.Errorf("node %s: %w", p.NodeID, err)
	}
	return nil
}

// checkSecretUse returns an error unless both sides use a shared secret, or neither does. A party shows that it has one
// by sending a nonce.
func (p *Party) checkSecretUse(secret []byte) error {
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

// Each MAC begins with the role of its sender, so that neither side can reflect the other's MAC.
const (
	macDialer   = "cpnode dialer\n"
	macAcceptor = "cpnode acceptor\n"
)

// mac returns the HMAC-SHA256 of the sender's role and the two handshake messages.
func mac(secret []byte, who string, helloFrame, answerFrame []byte) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write([]byte(who))
	h.Write(helloFrame)
	h.Write(answerFrame)
	return h.Sum(nil)
}

// readMAC reads a MAC, and returns an error unless secret produces it.
func readMAC(r io.Reader, who string, helloFrame, answerFrame, secret []byte) error {
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(r, got); err != nil {
		return fmt.Errorf("shared secret authentication: %w", err)
	}
	if !hmac.Equal(got, mac(secret, who, helloFrame, answerFrame)) {
		return errors.New("the shared secrets differ")
	}
	return nil
}
