package broker

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const (
	password = "open sesame"
	patience = 30 * time.Second
)

// guardedBroker is a broker with a node of its own. Its listener at addr lets anybody in while access is off.
type guardedBroker struct {
	*Broker
	embedded  *api.Embedded
	addr, log string
}

func startGuarded(t testing.TB, objects objectstore.Store, adjust ...func(*api.EmbeddedConfig, *Config)) *guardedBroker {
	c := nodeConfig(t)
	c.NodeID, c.RaftAddr, c.DataDir = "n", "127.0.0.1:0", t.TempDir()
	node, err := raftnode.Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { node.Close() })
	require.Eventually(t, func() bool { return node.Ready() == nil }, patience, time.Millisecond)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	plane, config := api.EmbeddedConfig{Logger: slog.New(slog.NewTextHandler(log, nil))}, brokerConfig(t)
	config.NodeID, config.CommitInterval, config.AutoCreateTopics, config.CacheBytes = "n", time.Millisecond, true, 0
	config.Policy.AskBeyondLoopback = true
	for _, set := range adjust {
		set(&plane, &config)
	}
	g := &guardedBroker{embedded: api.NewEmbedded(node, plane), log: log.Name()}
	g.Broker, err = New(planeOf(t, g.embedded), objects, config)
	require.NoError(t, err)
	t.Cleanup(func() { g.Close() })
	g.addr = g.listen(t, func(l net.Listener) net.Listener { return l })
	dialLine(t, g.addr).ask(&kmsg.MetadataRequest{}) // waits for the broker's registration
	return g
}

func (g *guardedBroker) listen(t testing.TB, wrap func(net.Listener) net.Listener) string {
	l := simtime.Listen(t)
	go g.Serve(wrap(l))
	return l.Addr().String()
}

// line is one connection, on which requests go as they are given.
type line struct {
	t testing.TB
	net.Conn
}

func dialLine(t testing.TB, addr string) line {
	conn, err := simtime.Dial(t, addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return line{t, conn}
}

func dialAs(t testing.TB, addr, user string) line {
	l := dialLine(t, addr)
	require.NoError(t, l.logIn(1, scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	return l
}

func (l line) send(r kmsg.Request) {
	l.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, r, 1))
}

func (l line) frame() ([]byte, error) {
	l.SetReadDeadline(time.Now().Add(patience))
	var size uint32
	if err := binary.Read(l, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(l, frame)
	return frame, err
}

func (l line) receive(r kmsg.Request) kmsg.Response {
	frame, err := l.frame()
	require.NoError(l.t, err, "%T", r)
	if r.IsFlexible() && r.Key() != apiVersionsKey {
		frame = frame[1:]
	}
	response := r.ResponseKind()
	require.NoError(l.t, response.ReadFrom(frame[4:]))
	return response
}

func (l line) ask(r kmsg.Request) kmsg.Response {
	l.send(r)
	return l.receive(r)
}

func (l line) requireEnd(what string) {
	_, err := l.frame()
	require.Error(l.t, err, what)
	require.NotErrorIs(l.t, err, os.ErrDeadlineExceeded, what)
}

func (l line) logIn(handshake int16, m sasl.Mechanism) error {
	shaken := l.ask(&kmsg.SASLHandshakeRequest{Version: handshake, Mechanism: m.Name()}).(*kmsg.SASLHandshakeResponse)
	if shaken.ErrorCode != 0 {
		return kerr.ErrorForCode(shaken.ErrorCode)
	}
	session, message, err := m.Authenticate(l.t.Context(), "")
	for done := false; err == nil && !done; {
		if handshake == 0 {
			l.Write(kbin.AppendBytes(nil, message))
			message, err = l.frame()
		} else {
			a := l.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message}).(*kmsg.SASLAuthenticateResponse)
			message, err = a.SASLAuthBytes, kerr.ErrorForCode(a.ErrorCode)
		}
		if err == nil {
			done, message, err = session.Challenge(message)
		}
	}
	return err
}

type upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion

func passwordOf(user string) upsertion {
	salted, _ := pbkdf2.Key(sha256.New, password, []byte("pepper"), 4096, sha256.Size)
	return upsertion{Name: user, Mechanism: 1, Iterations: 4096, Salt: []byte("pepper"), SaltedPassword: salted}
}

func allowing(user, operation, resource, name string) kmsg.CreateACLsRequestCreation {
	a := kmsg.CreateACLsRequestCreation{ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
		Principal: "User:" + user, Host: "*", PermissionType: kmsg.ACLPermissionTypeAllow}
	a.Operation, _ = kmsg.ParseACLOperation(operation)
	a.ResourceType, _ = kmsg.ParseACLResourceType(resource)
	if resource == "cluster" {
		a.ResourceName, a.ResourcePatternType = "kafka-cluster", kmsg.ACLResourcePatternTypeLiteral
	}
	return a
}

func (l line) addUser(name string, acls ...kmsg.CreateACLsRequestCreation) {
	if len(acls) > 0 {
		require.Empty(l.t, codesIn(l.ask(&kmsg.CreateACLsRequest{Version: 3, Creations: acls})))
	}
	require.Empty(l.t, codesIn(l.ask(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []upsertion{passwordOf(name)}})))
}

func (l line) addTopic(name string) target {
	made := l.ask(target{topic: name}.request(kmsg.CreateTopics, 7)).(*kmsg.CreateTopicsResponse)
	require.Empty(l.t, codesIn(made))
	return target{topic: name, id: made.Topics[0].TopicID, group: name + "-readers", transaction: name + "-writer"}
}
