package access

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// world is a guard over a real state.
type world struct {
	*Guard
	t       testing.TB
	store   *store.Store
	version uint64
	log     bytes.Buffer
}

var client = Peer{Port: PortKafka, Host: netip.MustParseAddr("10.0.0.1"), Private: true}

func newWorld(t testing.TB) *world {
	s, err := store.Open(filepath.Join(t.TempDir(), "state.db"), store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	w := &world{t: t, store: s}
	w.Guard = New(w, Config{SuperUsers: []string{"User:CN=root"}, Logger: slog.New(slog.NewTextHandler(&w.log, nil))})
	return w
}

func (w *world) AccessVersion() uint64                      { return w.version }
func (w *world) ViewNow(fn func(*store.ReadTx) error) error { return w.store.View(fn) }

func (w *world) do(r ops.Write) {
	require.NoError(w.t, r.Validate(ops.DefaultLimits()))
	_, err := ops.Run(r, ops.DefaultSettings(), w.store.View, func() int64 { return 1 }, func(c ops.Command) (result any, err error) {
		err = w.store.Update(func(tx *store.WriteTx) error {
			result, err = c.Apply(tx, 1)
			all, _ := tx.Access()
			w.version = all.Version
			return err
		})
		return result, err
	})
	require.NoError(w.t, err)
}

func (w *world) user(name, password string) *Identity {
	credentials, err := Credentials(password)
	require.NoError(w.t, err)
	w.do(&ops.PutUserRequest{Name: name, Credentials: credentials})
	id, err := w.Password(w.t.Context(), client, name, password)
	require.NoError(w.t, err)
	return id
}

// acls are written "ALLOW ada READ LITERAL orders *", on topics.
func (w *world) acls(lines ...string) {
	r := &ops.CreateAclsRequest{}
	for _, line := range lines {
		f := strings.Fields(line)
		r.ACLs = append(r.ACLs, ops.ACL{ResourceType: ops.ResourceTopic, Permission: f[0], Principal: "User:" + f[1], Operation: f[2], PatternType: f[3], ResourceName: f[4], Host: f[5]})
	}
	w.do(r)
}

func TestDecisionsAreKafkas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		acls          string
		right         Right
		want, anyName bool
	}{
		{"ALLOW bob ALL LITERAL * *", Read.Topic("orders"), false, false},
		{"ALLOW ada READ LITERAL orders *", Read.Topic("orders"), true, true},
		{"ALLOW ada READ LITERAL orders *", Read.Topic("orders2"), false, true},
		{"ALLOW ada READ LITERAL orders *", Read.Group("orders"), false, true},
		{"ALLOW ada READ LITERAL orders *", Write.Topic("orders"), false, false},
		{"ALLOW ada WRITE LITERAL orders *", Describe.Topic("orders"), true, true},
		{"ALLOW ada WRITE LITERAL orders *", DescribeConfigs.Topic("orders"), false, false},
		{"ALLOW ada ALTER_CONFIGS LITERAL orders *", DescribeConfigs.Topic("orders"), true, true},
		{"ALLOW * READ PREFIXED ord *", Read.Topic("orders"), true, true},
		{"ALLOW ada READ PREFIXED * *", Read.Topic("orders"), false, true},
		{"ALLOW ada ALL LITERAL * *,DENY * READ PREFIXED ord *", Read.Topic("orders"), false, true},
		{"ALLOW ada ALL LITERAL * *,DENY ada READ LITERAL orders *", Describe.Topic("orders"), true, true},
		{"ALLOW ada READ PREFIXED orders *,DENY ada ALL PREFIXED ord *", Read.Topic("orders"), false, false},
		{"ALLOW ada READ PREFIXED orders *,DENY ada ALL LITERAL orders *", Read.Topic("orders"), false, true},
		{"ALLOW ada READ LITERAL orders 10.0.0.1", Read.Topic("orders"), true, true},
		{"ALLOW ada READ LITERAL orders 10.0.0.2", Read.Topic("orders"), false, false},
		{"ALLOW ada READ LITERAL orders *,DENY ada READ LITERAL * 10.0.0.0/8", Read.Topic("orders"), false, false},
	} {
		w := newWorld(t)
		ada := &Identity{Kind: ByCertificate, Name: "ada", Host: client.Host}
		w.acls(strings.Split(c.acls, ",")...)
		require.Equal(t, c.want, w.Allows(ada, c.right), "%s: %s", c.acls, c.right)
		require.Equal(t, c.anyName, w.AllowsSomeTopic(ada, c.right.Operation), "%s: %s", c.acls, c.right)
	}
}

func TestNoDenialHoldsForAdministrators(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ada, right := w.user("ada", "secret"), Read.Topic("orders")
	w.acls("DENY * ALL LITERAL * *")
	require.EqualError(t, w.Authorize(ada, right), `UNAUTHORIZED: User:ada lacks the permission READ on TOPIC "orders"`)
	require.Contains(t, w.log.String(), "user=User:ada address=10.0.0.1")
	w.do(&ops.PutUserRequest{Name: "ada", Role: ops.RoleAdmin})
	require.NoError(t, w.Authorize(ada, right))
	require.NoError(t, w.Authorize(&Identity{Kind: ByCertificate, Name: "CN=root"}, right))
}

func TestStrangersAreRememberedUntilAccessIsOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	nobody, err := w.Unnamed(client)
	require.NoError(t, err)
	for i := range MaxStrangers + 1 {
		require.NoError(t, w.Authorize(nobody, Write.Topic(fmt.Sprint(i))))
	}
	all, more := w.Strangers()
	require.Len(t, all, MaxStrangers)
	require.True(t, more)
	_, err = w.Unnamed(Peer{Asked: true})
	require.ErrorContains(t, err, reasonNoUser)
	w.do(&ops.SetAccessRequest{On: true})
	require.ErrorContains(t, w.Authorize(nobody, Write.Topic("0")), reasonNoUser)
}

func BenchmarkAuthorize(b *testing.B) {
	for _, acls := range []int{1, 10_000} {
		b.Run(fmt.Sprint(acls, " ACLs"), func(b *testing.B) {
			w := newWorld(b)
			ada := w.user("ada", "secret")
			for i := range acls {
				w.acls(fmt.Sprintf("ALLOW ada READ LITERAL topic-%d *", i))
			}
			for b.Loop() {
				if err := w.Authorize(ada, Read.Topic("topic-0")); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
