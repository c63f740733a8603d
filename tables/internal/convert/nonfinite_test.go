package convert

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANonFiniteNumberAffectsOnlyItsField(t *testing.T) {
	atLevel13(t, func(t *testing.T, x *upsertTable) {
		x.send(`{"id": 1, "n": NaN, "s": "\": NaN,"}`)
		x.send(`{"id": 2, "n": 1.5, "s": NaN, "o": {"l": [Infinity,2, -Infinity ]}}`)
		for range 2 {
			require.Equal(t, []string{"id long", "s string", "n double", "o struct<l: list<long>>"}, x.types())
			require.Equal(t, `1 "\": NaN," null null | 2 null 1.5 {"l":[null,2,null]}`, x.describeRows())
			require.ElementsMatch(t, []string{"2", "n:inexact", "s:inexact", "o.l:inexact"}, strings.Fields(x.report()))
			x.rewrite()
		}
	})
}

func TestAWordThatResemblesANonFiniteNumberIsNotJSON(t *testing.T) {
	atLevel13(t, func(t *testing.T, x *upsertTable) {
		x.send(`{"n": NaN1}`, `{"n": -NaN}`, `{"a": 1, NaN : 1}`, `{"n": NaN`, `{"n": NaN, }`, `NaN`)
		require.Empty(t, x.types())
		require.Equal(t, "6 :undecoded", x.report())
	})
}

func TestANonFiniteNumberDoesNotHideADebeziumEvent(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.isLevel13 = true
	x.change("c", "1", `{"n": 1, "doc": "large"}`)
	x.change("c", "2", `{"n": 2, "doc": "deleted"}`)
	x.produce(0, "2", `{"op": "d", "before": {"n": NaN}, "after": null, "source": {}}`)
	x.change("u", "1", `{"n": NaN, "doc": `+quotedPlaceholder+`}`)
	require.Equal(t, `null "large"`, x.describeRows())
	require.Equal(t, "1 n:inexact", x.report())
}

func TestANonFiniteNumberInAConnectEnvelopeAffectsOnlyItsField(t *testing.T) {
	const envelope = `{"schema": {"type": "struct", "fields": [{"field": "n", "type": "double", "optional": true},
		{"field": "doc", "type": "string"}, {"field": "__deleted", "type": "string", "optional": true}]}, "payload": `
	x := newLevel12Table(t, "json", true)
	x.isLevel13 = true
	x.produce(0, "1", envelope+`{"n": 1, "doc": "large"}}`)
	x.change("c", "2", `{"n": 2.5, "doc": "deleted"}`)
	x.produce(0, "1", envelope+`{"n": NaN, "doc": `+quotedPlaceholder+`}}`)
	x.produce(0, "2", envelope+`{"n": -Infinity, "doc": "", "__deleted": "true"}}`)
	x.change("c", "3", `{"n": 3.5, "doc": "new"}`)
	require.Equal(t, "[large][new]", x.sorted("doc"))
	require.Contains(t, x.report(), "n:inexact")
}

func TestANonFiniteNumberDoesNotHideAValueFromAnErasure(t *testing.T) {
	x := newLevel12Table(t, "json", false)
	x.isLevel13 = true
	x.send(`{"id": 1, "u": "ada", "u": "bob", "n": NaN}`, `{"id": 2, "u": "{\"email\": \"ada\", \"n\": NaN}"}`, `{"id": 3, "n": NaN}`)
	x.erase("ada", "u")
	require.Equal(t, "[3]", x.sorted("id"))
}
