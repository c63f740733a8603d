package access

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// renew logs in with a token, and has the next one issued.
func (w *world) renew(token string) (string, error) {
	id, err := w.CatalogToken(w.t.Context(), client, token)
	if err != nil {
		return "", err
	}
	next, _, err := w.IssueCatalogToken(id, token)
	return next, err
}

func TestACatalogTokenLastsAnHourOrAsLongAsItsPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		first, _, err := w.IssueCatalogToken(w.user("ada", "secret"), "secret")
		require.NoError(t, err)
		id, err := New(w, Config{}).CatalogToken(t.Context(), client, first)
		require.NoError(t, err, "another node accepts it")
		require.Equal(t, "User:ada", id.Principal())
		_, err = w.Token(t.Context(), client, first)
		require.EqualError(t, err, wrong, "it is for the catalog alone")
		_, err = w.CatalogToken(t.Context(), Peer{}, first)
		require.ErrorContains(t, err, reasonCleartext)

		time.Sleep(catalogTokenLasts - time.Minute)
		second, err := w.renew(first)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		_, err = w.renew(first)
		require.EqualError(t, err, wrong)
		_, err = w.renew(second)
		require.NoError(t, err)

		w.user("ada", "another")
		_, err = w.renew(second)
		require.EqualError(t, err, wrong)
	})
}

func TestAChangedCatalogTokenIsRejected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.user("bob", "secret")
		token, _, err := w.IssueCatalogToken(w.user("ada", "secret"), "secret")
		require.NoError(t, err)
		stored := w.rules().newestCredential("ada")
		for name, change := range map[string]func(*catalogToken){
			"another user":          func(c *catalogToken) { c.User = "bob" },
			"an unknown user":       func(c *catalogToken) { c.User = "eve" },
			"a later expiry":        func(c *catalogToken) { c.ExpiresAt++ },
			"no expiry":             func(c *catalogToken) { c.ExpiresAt = 0 },
			"no proof":              func(c *catalogToken) { c.Proof = nil },
			"a proof from a backup": func(c *catalogToken) { c.Proof = c.mask(stored, stored.StoredKey) },
		} {
			changed := decodeCatalogToken(token)
			change(&changed)
			_, err := w.CatalogToken(t.Context(), client, changed.encode())
			require.EqualError(t, err, wrong, name)
		}
		_, err = w.CatalogToken(t.Context(), client, token[:len(token)-3])
		require.EqualError(t, err, wrong)
	})
}

func TestOtherTokensGetNoLongerLifeFromTheCatalog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		session, _ := w.OpenSession(w.user("ada", "secret"))
		_, err := w.renew(session)
		require.True(t, ops.HasCode(err, ops.Unauthenticated), err)

		expires := time.Now().Add(time.Minute)
		secret, request := NewToken("ada", expires)
		w.do(request)
		id, err := w.CatalogToken(t.Context(), client, secret)
		require.NoError(t, err)
		token, ends, err := w.IssueCatalogToken(id, secret)
		require.NoError(t, err)
		require.Equal(t, secret, token)
		require.True(t, expires.Equal(ends))
	})
}
