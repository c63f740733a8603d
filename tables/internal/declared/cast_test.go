package declared

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/columntypes"
	"github.com/cpnode/cpnode/internal/kafka/datum"
)

func TestJSONBecomesItsDeclaredType(t *testing.T) {
	const misfit = "null, lost"
	for declaration, cases := range map[string]map[string]string{
		"boolean": {`true`: "true", `"False"`: "false", `1`: misfit, `""`: misfit},
		"int":     {`-7`: "-7", `"12"`: "12", `2147483648`: misfit, `"01234"`: "1234, lost", `"+49"`: "49, lost", `0`: "0"},
		"long":    {`2.0`: "2", `1e3`: "1000", `2.5`: misfit, `9223372036854775808`: misfit, `""`: misfit, `"-"`: misfit, `[1]`: misfit},
		"double": {
			`3`: "3", `"2.5"`: "2.5", `""`: misfit, `"NaN"`: misfit, `"0x1p4"`: misfit, `1e999`: misfit, `{"a":1}`: misfit,
			`9007199254740993`: "9007199254740992, lost",
		},
		"decimal(5,2)":   {`19.99`: "19.99", `"-0.1"`: "-0.10", `1.005`: "1.01, lost", `1000`: misfit, `"1,5"`: misfit, `"."`: misfit},
		"decimal(38,18)": {`12345678901234567890.123456789012345678`: "12345678901234567890.123456789012345678"},
		"string":         {`"a\u00e9"`: "aé", `1.50`: "1.50", `{"a":[1]}`: `{"a":[1]}`, `"\ud83d"`: "\uFFFD, lost"},
		"date":           {`"2026-01-31"`: "2026-01-31", `"1969-12-31"`: "1969-12-31", `"2026-02-30"`: misfit, `20260131`: misfit},
		"timestamptz": {
			`"2026-01-31T10:00:00+02:00"`: "2026-01-31T08:00:00Z", `"2026-01-31 10:00:00.5+00"`: "2026-01-31T10:00:00.5Z",
			`"2026-01-31T10:00:00.000+0100"`:   "2026-01-31T09:00:00Z",
			`"2026-01-31t10:00:00.123456789z"`: "2026-01-31T10:00:00.123456Z", `"2026-01-31T10:00:00"`: misfit, `1769853600`: misfit,
		},
		"date(days)": {`20000`: "2024-10-04", `"2026-01-31"`: "2026-01-31", `20260131`: misfit},
		"list<int>": {
			`[1, null, "2"]`: "[1,null,2]", `[]`: "[]", `3`: "[3]", `"[4]"`: "[4]", `[1, "x"]`: "[1,null], lost", `""`: misfit,
		},
		"timestamp":       {`"2026-01-31T10:00:00"`: "2026-01-31T10:00:00", `"2026-01-31T10:00:00+02:00"`: "2026-01-31T08:00:00"},
		"timestamptz(s)":  {`1769853600.25`: "2026-01-31T10:00:00.25Z", `1769853600000`: misfit, `-1`: "1969-12-31T23:59:59Z"},
		"timestamptz(ms)": {`"1769853600001"`: "2026-01-31T10:00:00.001Z", `"2026-01-31T10:00:00Z"`: "2026-01-31T10:00:00Z"},
		"timestamptz(us)": {`1769853600000001`: "2026-01-31T10:00:00.000001Z"},
		"timestamptz(ns)": {`1769853600000001999`: "2026-01-31T10:00:00.000001Z", `1e30`: misfit},
	} {
		parsed, err := columntypes.ParseType(declaration)
		require.NoError(t, err)
		to := TypeOf(parsed)
		cast := Cast("f", datum.Of(datum.JSON), to)
		for value, want := range cases {
			var a datum.Arena
			got := "null"
			if v := cast(&a, new(datum.Bytes([]byte(value)))); v.Present {
				got = datum.TextOf(to, &v)
			}
			if len(a.Losses) > 0 {
				got += ", lost"
				require.Contains(t, a.Losses.String(), `the field "f" does not fit its declared type `+declaration)
			}
			require.Equal(t, want, got, "%s as %s", value, declaration)
		}
	}
}
