package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func credential(mechanism string, size int) ops.Credential {
	return ops.Credential{Mechanism: mechanism, Iterations: 4096, Salt: ops.Bytes("salt"), StoredKey: make(ops.Bytes, size), ServerKey: make(ops.Bytes, size)}
}

func (n *node) changes(want ops.Code, nowMs int64, r ops.Write) {
	n.t.Helper()
	before := n.meta().Digest
	answer, err := n.run(r, nowMs)
	require.NoError(n.t, err)
	require.Equal(n.t, want, answer.(interface{ Change() *ops.AccessChange }).Change().Error)
	require.Equal(n.t, want == ops.None, n.meta().Digest != before, "what is refused changes nothing")
}

func TestUserGoesWithTheLastCredential(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	both := []ops.Credential{credential(ops.ScramSHA256, 32), credential(ops.ScramSHA512, 64)}
	n.changes(ops.ResourceNotFound, 1, &ops.PutUserRequest{Name: "ada", MustExist: true})
	n.changes(ops.None, 1, &ops.PutUserRequest{Name: "ada", MustBeNew: true, Role: ops.RoleAdmin, Credentials: both})
	n.changes(ops.DuplicateResource, 1, &ops.PutUserRequest{Name: "ada", MustBeNew: true})
	n.changes(ops.None, 1, &ops.PutUserRequest{Name: "ada", DropMechanisms: []string{ops.ScramSHA256}})
	n.changes(ops.ResourceNotFound, 1, &ops.PutUserRequest{Name: "ada", DropMechanisms: []string{ops.ScramSHA256}})
	n.reopen()
	users, _ := n.do("list-users", 1, []byte(`{}`))
	require.JSONEq(t, `{"users":[{"name":"ada","role":"admin","credentials":[{"mechanism":"SCRAM-SHA-512","iterations":4096}],"tokens":[]}]}`, string(users))
	n.changes(ops.None, 1, &ops.PutUserRequest{Name: "ada", DropMechanisms: []string{ops.ScramSHA512}})
	n.changes(ops.ResourceNotFound, 1, &ops.DeleteUserRequest{Name: "ada"})
}

func TestExpiredTokenMakesRoom(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	token := func(i int) ops.Write {
		return &ops.CreateTokenRequest{User: "ada", TokenID: fmt.Sprint(i), Hash: fmt.Appendf(nil, "%32d", i), ExpiresAt: 100}
	}
	n.changes(ops.ResourceNotFound, 1, token(0))
	n.changes(ops.None, 1, &ops.PutUserRequest{Name: "ada"})
	for i := range 32 {
		n.changes(ops.None, 1, token(i))
	}
	n.changes(ops.DuplicateResource, 1, token(5))
	n.changes(ops.PolicyViolation, 99, token(32))
	n.changes(ops.None, 100, token(32))
	n.changes(ops.ResourceNotFound, 100, &ops.DeleteTokenRequest{User: "ada", TokenID: "0"})
	n.changes(ops.None, 100, &ops.DeleteTokenRequest{User: "ada", TokenID: "1"})
}

func TestACLsCountOnce(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	const acl = `{"resource_type":"TOPIC","resource_name":"ord","pattern_type":"PREFIXED","principal":"User:a","host":"*","operation":"READ","permission":"ALLOW"}`
	const twice = `{"acls":[` + acl + `,` + acl + `]}`
	for _, c := range [][3]string{
		{"create-acls", twice, `{"error":"NONE","created":1}`},
		{"create-acls", twice, `{"error":"NONE","created":0}`},
		{"describe-acls", `{"resource_name":"orders"}`, `{"acls":[]}`},
		{"describe-acls", `{"resource_name":"orders","pattern_type":"MATCH"}`, `{"acls":[` + acl + `]}`},
		{"delete-acls", twice, `{"error":"NONE","deleted":1}`},
		{"delete-acls", twice, `{"error":"NONE","deleted":0}`},
	} {
		answer, _ := n.do(c[0], 1, []byte(c[1]))
		require.JSONEq(t, c[2], string(answer), c[0])
	}
}

func TestBadUsersAndACLs(t *testing.T) {
	for _, name := range []string{"", "*", "ANONYMOUS", "User:ada", "ada ", "a\nb", "\x1b[2J", "\xff"} {
		require.ErrorContains(t, (&ops.PutUserRequest{Name: name}).Validate(ops.Limits{}), "name: ", "%q", name)
	}
	acl := func(resourceType, name, principal, host string) ops.Request {
		return &ops.CreateAclsRequest{ACLs: []ops.ACL{{ResourceType: resourceType, ResourceName: name, Principal: principal, Host: host}}}
	}
	for says, r := range map[string]ops.Request{
		"have 64 bytes":               &ops.PutUserRequest{Name: "a", Credentials: []ops.Credential{credential(ops.ScramSHA512, 32)}},
		"each mechanism at most once": &ops.PutUserRequest{Name: "a", Credentials: []ops.Credential{credential(ops.ScramSHA256, 32)}, DropMechanisms: []string{ops.ScramSHA256}},
		"groups have no wildcard":     acl("TOPIC", "t", "Group:*", "*"),
		"control characters":          acl("TOPIC", "t", "Group:a\nb", "*"),
		"must be User:NAME":           acl("TOPIC", "t", "ada", "*"),
		"host names are not resolved": acl("TOPIC", "t", "User:ada", "example.org"),
		"is named kafka-cluster":      acl("CLUSTER", "mine", "User:ada", "*"),
	} {
		require.ErrorContains(t, r.Validate(ops.Limits{}), says)
	}
}

func (n *node) deletedUsers() map[string]bool {
	names := map[string]bool{}
	require.NoError(n.t, n.view(func(tx *store.ReadTx) error {
		return tx.DeletedUsers(func(name string, _ store.DeletedUser) { names[name] = true })
	}))
	return names
}

func TestDeletedUsersAreRememberedWithinABound(t *testing.T) {
	const limit = 10_000
	n := newNode(t, ops.DefaultSettings())
	comeAndGo := func(name string) {
		n.changes(ops.None, 1, &ops.PutUserRequest{Name: name})
		n.changes(ops.None, 1, &ops.DeleteUserRequest{Name: name})
	}
	n.level(8)
	comeAndGo("early")
	require.Empty(t, n.deletedUsers(), "older nodes would not write the row")
	n.level(9)
	n.changes(ops.None, 1, &ops.CreateAclsRequest{ACLs: []ops.ACL{
		{ResourceType: "TOPIC", ResourceName: "t", Principal: "User:with-acl", Host: "*", Permission: ops.Allow},
	}})
	comeAndGo("with-acl")
	comeAndGo("without")
	n.changes(ops.None, 1, &ops.PutUserRequest{Name: "newest"})
	require.NoError(t, n.store.Update(func(tx *store.WriteTx) error {
		all, err := tx.Access()
		for i := range limit - 2 {
			require.NoError(t, tx.PutDeletedUser(fmt.Sprint(i), store.DeletedUser{Version: all.Version}))
		}
		return err
	}))
	n.changes(ops.None, 1, &ops.DeleteUserRequest{Name: "newest"})
	n.reopen()
	names := n.deletedUsers()
	require.Len(t, names, limit)
	require.True(t, names["with-acl"] && names["newest"])
	require.False(t, names["without"])
}
