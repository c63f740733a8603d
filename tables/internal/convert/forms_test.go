package convert

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADeclarationAppliesToEveryFormOfAField(t *testing.T) {
	for _, c := range []struct{ rounds, types, rows string }{
		{`{"l.v":1} ; {"l":{"v":2}}`, "l_v string", `"1" | "2"`},
		{`{"L.V":1} | {"l":{"v":2}}`, "l_v string", `"1" | "2"`},
		{`{"l":{"v":1}} | {"l.v":2} ; {"l.v":3}`, "l struct<v: string>", `{"v":"1"} | {"v":"2"} | {"v":"3"}`},
		{`{"h":{"r.s":"1"}} ; {"h.r.s":2}`, "h struct<r_s: int>", `{"r_s":1} | {"r_s":2}`},
		{`{"h.r":{"s":"1"}} ; {"h":{"r":{"s":2}}}`, "h_r struct<s: int>", `{"s":1} | {"s":2}`},
		{`{"l_v":1} ; {"l.v":2}`, "l_v long", `1 | 2`},
	} {
		t.Run(c.rounds, func(t *testing.T) {
			atLevel13(t, func(t *testing.T, x *upsertTable) {
				x.declare("l.v:string,h.r.s:int")
				x.sendRounds(c.rounds)
				for range 2 {
					require.Equal(t, c.types, strings.Join(x.types(), ", "))
					require.Equal(t, c.rows, x.describeRows())
					require.Equal(t, "0", x.report())
					x.rewrite()
				}
			})
		})
	}
}

func TestARewriteAppliesADeclarationToADottedField(t *testing.T) {
	atLevel13(t, func(t *testing.T, x *upsertTable) {
		x.sendRounds(`{"l.v":1} ; {"l.v":"warn"} | {"l":{"v":"info"}}`)
		x.declare("l.v:string")
		x.sendRounds(`{"l":{"v":2}}`)
		require.Equal(t, "[l.v:string] []", x.unapplied())
		x.rewrite()
		require.Equal(t, `"1" | "warn" | "info" | "2"`, x.describeRows())
		require.Equal(t, "[] []", x.unapplied())
		require.Equal(t, "0", x.report())
	})
}

func TestARewriteRecoversAStrayValueInAnotherForm(t *testing.T) {
	for rounds, rows := range map[string]string{
		`{"l":{"v":1}} ; {"L.v":"x"}`:                     `{"v":"1"} | {"v":"x"}`,
		`{"l.v":1,"l":{"w":2}} ; {"l":{"v":"x","w":"y"}}`: `"1" {"w":2} | "x" {"w":null} rest {"l":{"w":"y"}}`,
		`[{"l.v":1}] ; [{"l":{"v":"x"}},{"l.v":2}]`:       `[{"l_v":"1"}] | [{"l_v":"x"},{"l_v":"2"}]`,
	} {
		atLevel13(t, func(t *testing.T, x *upsertTable) {
			x.sendRounds(rounds)
			x.declare("l.v:string,a.l.v:string")
			x.rewrite()
			require.Equal(t, rows, x.describeRows())
		})
	}
}

func TestADeclarationAppliesToADottedFieldOfASchema(t *testing.T) {
	atLevel13(t, func(t *testing.T, x *upsertTable) {
		x.declare("l.v:string")
		x.send(string(x.register("JSON", `{"type": "object", "properties": {"l.v": {"type": "integer"}}}`)(`{"l.v": 1}`)))
		x.sendRounds(`{"l":{"v":2}}`)
		require.Equal(t, `"1" | "2"`, x.describeRows())
	})
}
