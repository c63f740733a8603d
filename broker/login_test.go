package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// public says that it listens on all addresses.
type public struct{ net.Listener }

func (public) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

func beyondLoopback(l net.Listener) net.Listener { return public{l} }

func (g *guardedBroker) addAdmin(t *testing.T, name string) {
	credentials, err := access.Credentials(password)
	require.NoError(t, err)
	_, err = g.embedded.PutUser(t.Context(), &ops.PutUserRequest{Name: name, Role: ops.RoleAdmin, Credentials: credentials})
	require.NoError(t, err)
}

func mechanisms(user, pass string) []sasl.Mechanism {
	s := scram.Auth{User: user, Pass: pass}
	return []sasl.Mechanism{plain.Auth{User: user, Pass: pass}.AsMechanism(), s.AsSha256Mechanism(), s.AsSha512Mechanism()}
}

func TestEveryMechanismLogsIn(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		b.addAdmin(t, "ada")
		asking := b.listen(t, beyondLoopback)
		for _, m := range mechanisms("ada", password) {
			c := kafkaClient(t, kgo.SeedBrokers(asking), kgo.SASL(m), kgo.AllowAutoTopicCreation())
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 2*clientconn.MaxLoginBytes)}).FirstErr())

			old := dialLine(t, asking)
			require.NoError(t, old.logIn(0, m))
			old.addTopic(m.Name())
			require.ErrorIs(t, old.logIn(1, m), kerr.IllegalSaslState)
		}
		for _, m := range mechanisms("ada", "wrong")[:2] {
			l := dialLine(t, b.addr)
			require.ErrorIs(t, l.logIn(1, m), kerr.SaslAuthenticationFailed)
			l.send(&kmsg.ApiVersionsRequest{})
			l.requireEnd("a failed login is the last word")
			require.Error(t, dialLine(t, b.addr).logIn(0, m))
		}
		other := dialLine(t, b.addr).ask(&kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"}).(*kmsg.SASLHandshakeResponse)
		require.Equal(t, kerr.UnsupportedSaslMechanism.Code, other.ErrorCode)
		require.Len(t, other.SupportedMechanisms, 3)
	})
}

func TestCertificateIsAUser(t *testing.T) {
	t.Parallel()
	b := startGuarded(t, objectstore.NewMemory(nil))
	keys := certs.New(t).Issue(t.TempDir(), func(c *x509.Certificate) { c.Subject.CommonName = "shop" }).Client(t)
	keys.ClientAuth, keys.ClientCAs = tls.RequireAndVerifyClientCert, keys.RootCAs
	conn, err := tls.Dial("tcp", b.listen(t, func(l net.Listener) net.Listener { return public{tls.NewListener(l, keys)} }), keys)
	require.NoError(t, err)
	defer conn.Close()
	admin, holder := dialLine(t, b.addr), line{t, conn}
	write := admin.addTopic("orders").request(kmsg.Produce, 9)
	require.Equal(t, []string{"Topics.Partitions.ErrorCode=TOPIC_AUTHORIZATION_FAILED"}, codesIn(holder.ask(write)))
	admin.ask(&kmsg.CreateACLsRequest{Creations: []creation{allowing("CN=shop", "write", "topic", "orders")}})
	require.Empty(t, codesIn(holder.ask(write)))
}

func TestNothingIsServedBeforeALogin(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		b.addAdmin(t, "ada")
		asking := b.listen(t, beyondLoopback)
		for _, number := range slices.Sorted(maps.Keys(apis)) {
			if key := kmsg.Key(number); key != kmsg.ApiVersions && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate {
				l := dialLine(t, asking)
				l.send(target{topic: "orders"}.request(key, apis[number].max))
				l.requireEnd(key.Name())
			}
		}
		l := dialLine(t, b.addr)
		l.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: access.Plain})
		l.send(&kmsg.MetadataRequest{})
		l.requireEnd("a login that was begun")

		l = dialLine(t, b.addr)
		l.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: access.Plain})
		require.Equal(t, kerr.IllegalSaslState, l.errorOf(&kmsg.ApiVersionsRequest{}))
		l.requireEnd("ApiVersions during a login")

		l = dialLine(t, asking)
		l.Write(kbin.AppendBytes(nil, append([]byte{0, apiVersionsKey}, make([]byte, clientconn.MaxLoginBytes)...)))
		l.requireEnd("a large request")

		l = dialLine(t, asking)
		for range clientconn.MaxLoginRequests {
			l.ask(&kmsg.ApiVersionsRequest{})
		}
		l.send(&kmsg.ApiVersionsRequest{})
		l.requireEnd("many requests")

		require.NoError(t, b.memory.Lease(new(memory.Allowance), false).Grow(t.Context(), b.config.MemoryBytes))
		dialAs(t, asking, "ada") // with none of that memory
	})
}

func TestLoginHasADeadline(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: waits out the ten seconds that a client has to log in")
	}
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		unasked := dialLine(t, b.addr)
		dialLine(t, b.listen(t, beyondLoopback)).requireEnd("a silent client")
		unasked.addTopic("orders")
	})
}

func TestConnectionsEndWithTheirUser(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		b.addAdmin(t, "ada")
		b.addAdmin(t, "bob")
		anonymous, ada, busy, idle := dialLine(t, b.addr), dialAs(t, b.addr, "ada"), dialAs(t, b.addr, "bob"), dialAs(t, b.addr, "bob")
		_, err := b.embedded.DeleteUser(t.Context(), &ops.DeleteUserRequest{Name: "bob"})
		require.NoError(t, err)
		busy.send(&kmsg.DescribeClusterRequest{})
		busy.requireEnd("the next request")
		idle.requireEnd("an idle connection")

		anonymous.addTopic("orders")
		strangers, _ := b.guard.Strangers()
		require.True(t, slices.ContainsFunc(strangers, func(s access.Stranger) bool { return s.Right == `CREATE on TOPIC "orders"` }),
			strangers)
		_, err = b.embedded.SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		anonymous.requireEnd("access is on")
		ada.addTopic("payments")
	})
}

func TestRefusedRecordsWithoutAcksEndTheConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		admin := dialLine(t, b.addr)
		admin.addUser("shop")
		orders, shop := admin.addTopic("orders"), dialAs(t, b.addr, "shop")
		r := orders.request(kmsg.Produce, 9).(*kmsg.ProduceRequest)
		r.Acks = 0
		shop.send(r)
		shop.requireEnd("acks=0")
		require.Zero(t, admin.ask(orders.request(kmsg.Produce, 9)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset)
	})
}

// heldReads is a store whose reads wait until goOn is closed.
type heldReads struct {
	objectstore.Store
	goOn, reading chan struct{}
}

func (s heldReads) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	s.reading <- struct{}{}
	select {
	case <-s.goOn:
	case <-ctx.Done():
	}
	return s.Store.Get(ctx, key)
}

func TestFetchDeliversNothingAfterItsRightWasTaken(t *testing.T) {
	for name, minBytes := range map[string]int32{"waits for the store": 1, "waits for more records": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := heldReads{objectstore.NewMemory(nil), make(chan struct{}), make(chan struct{}, 1000)}
				b := startGuarded(t, objects)
				admin := dialLine(t, b.addr)
				admin.addUser("shop", allowing("shop", "read", "topic", "orders"))
				orders, shop := admin.addTopic("orders"), dialAs(t, b.addr, "shop")
				require.Empty(t, codesIn(admin.ask(orders.request(kmsg.Produce, 9))))
				r := orders.request(kmsg.Fetch, 13).(*kmsg.FetchRequest)
				r.MinBytes, r.MaxWaitMillis = minBytes, 100
				shop.send(r)
				require.Eventually(t, func() bool { return len(objects.reading) > 0 }, patience, time.Millisecond)
				admin.ask(deleting("shop", func(*filter) {}))
				close(objects.goOn)
				p := shop.receive(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				require.Equal(t, topicDenied, p.ErrorCode)
				require.Empty(t, p.RecordBatches)
				require.Zero(t, b.reader.ResponseBytes())
			})
		})
	}
}

func TestALoginIsNotCutOffToMoveItsClient(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		b.addAdmin(t, "ada")
		l := dialLine(t, b.addr)
		l.ask(&kmsg.ApiVersionsRequest{})
		conn := (&countedBroker{Broker: b.Broker}).connectionOf(l)
		until(t, "a disconnection is due after the next response", func() bool {
			conn.DisconnectAfterResponse()
			return conn.IsDisconnecting()
		})
		l.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		conn.DisconnectIfHarmless()
		response := l.ask(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00ada\x00" + password)})
		require.Zero(t, response.(*kmsg.SASLAuthenticateResponse).ErrorCode)
		conn.DisconnectIfHarmless()
		l.requireDisconnected()
	})
}
