package convert

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/erase"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

func TestTheSpellingsThatAnEarlierBrokerWouldMissAreFound(t *testing.T) {
	x := newLevel12Table(t, "json", false)
	x.send(`{"to": {"email": "ada", "EMAIL": "ada"}, "TO": "{\"email\": \"ada\"}"}`)
	x.send(wideRecord(columns.MaxColumns, "1"))
	x.send(`{"to": {"Email": "ada"}}`, `{"to.email": "ada"}`, `{"to": {"eMail": "bob"}}`, `{"to": {"email": "ada"}}`)
	search := func(paths ...string) (rows int64, others []string) {
		digest := erase.DigestOf(store.TableID{}, []byte("ada"))
		s := erase.NewSpellingSearch(store.TableID{}, x.current.Schema(), &ops.TableErasure{Columns: paths, Digests: digest[:]})
		count := erase.Count{ByDigest: map[erase.Digest]int64{}}
		countFile := func(e *iceberg.Entry) error { return s.Count(x.ctx, x.folder, e, &count) }
		require.NoError(t, x.folder.EachFile(x.ctx, x.current, 0, countFile))
		return count.Rows, s.OtherSpellings()
	}
	rows, others := search("to.email")
	require.EqualValues(t, 3, rows)
	require.Equal(t, []string{"TO.email", "to.EMAIL", "to.Email", "to_email"}, others)

	rows, others = search(append(others, "to.email")...)
	require.Zero(t, rows)
	require.Empty(t, others)
}
