package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// sampleAccess writes a user and an ACL, and reads the user back.
func sampleAccess(t testing.TB, tx *WriteTx) {
	ada := User{Created: 1, PasswordSet: 1, Admin: true, Tokens: []Token{{"t", []byte{4}, 1_700_000_000_000}},
		Credentials: []Credential{{"SCRAM-SHA-256", 4096, []byte{1}, []byte{2}, []byte{3}}}}
	require.NoError(t, tx.PutUser("ada", ada))
	require.NoError(t, tx.AddACL(ACL{"TOPIC", "orders", "LITERAL", "User:ada", "*", "READ", "ALLOW"}))
	require.NoError(t, tx.ChangeAccess(func(a *Access) { a.On, a.DecoyKey = true, []byte{5} }))
	read, _, err := tx.User("ada")
	require.NoError(t, err)
	require.Equal(t, ada, read)
}
