package missed

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/columntypes"
)

func TestAFieldHasOneRemedyThatFollowsItsDeclaration(t *testing.T) {
	count := Count{Rows: 2, Fields: []Field{{"amount", WrongType}, {"Amount", Inexact}}}
	declarations, err := columntypes.Parse("amount:decimal(9,2)")
	require.NoError(t, err)
	for remedy, table := range map[string]Table{
		"keep every value as text with `cpnode table rewrite TABLE --declare amount:string`$": {},
		"`cpnode table rewrite TABLE` applies the declared type decimal.9,2.$":                {Declared: declarations, Waiting: declarations},
		"do not fit the declared type decimal.9,2., .* --declare amount:TYPE`$":               {Declared: declarations},
	} {
		fields := count.Describe(table).Fields
		require.Len(t, fields, 1)
		require.Regexp(t, remedy, fields[0].Text)
	}
}

func TestACommandDoesNotContainANameThatAShellWouldInterpret(t *testing.T) {
	for _, name := range []string{"a;reboot", "$(id)", "a b", "--yes", "a\nb"} {
		require.Contains(t, Field{name, WrongType}.describe(Table{}), "--declare FIELD:string`")
	}
}
