package convert

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

// source is everything that was ever produced to a table's topic.
type source struct {
	*upsertTable
	t       *rapid.T
	isKeyed bool
	// amounts has the amount of each row that the table should have. A record without a key is a row of its own.
	amounts map[string]float64
	encode  map[string]func(record string) []byte // by the spelling in the Avro schema
	// The choices of this run. Most runs omit most kinds of faults, so that many tables are correct.
	spellings, formats, keyKinds []string
	// isSuspect means that something has happened after which even a table with the right sum may report a loss.
	isSuspect bool
	// hasPlaceholders means that a row may have no amount, if the key's earlier record has expired.
	hasPlaceholders bool
	usedValues      map[string]bool // the spellings and formats of the values
}

func drawSome(t *rapid.T, name, usual string, unusual ...string) []string {
	return append([]string{usual}, rapid.SliceOfN(rapid.SampledFrom(unusual), 0, 1).Draw(t, name)...)
}

func newSource(t *rapid.T) *source {
	s := &source{t: t, isKeyed: rapid.Bool().Draw(t, "is keyed"), amounts: map[string]float64{}, usedValues: map[string]bool{}}
	s.upsertTable = newLevel12Table(t, rapid.SampledFrom([]string{"json", "json", "bytes"}).Draw(t, "format"), s.isKeyed)
	s.drawVersion(t)
	s.registerKeys(rapid.SampledFrom([]string{"customers-key", "customers-key", "shop.Key"}).Draw(t, "subject of keys"))
	s.encode = map[string]func(string) []byte{}
	for _, spelling := range []string{"amount", "Amount", "AMOUNT"} {
		s.encode[spelling] = s.register("AVRO", `{"type": "record", "name": "v", "fields": [{"name": "`+spelling+`", "type": "long"}]}`)
	}
	s.encode["total"] = s.register("AVRO",
		`{"type": "record", "name": "v", "fields": [{"name": "total", "aliases": ["amount"], "type": "long"}]}`)
	s.spellings = drawSome(t, "spellings", "amount", "Amount", "AMOUNT")
	s.formats = drawSome(t, "formats", "avro", "json", "json with text")
	if s.config["table.format"] == "json" {
		s.formats = drawSome(t, "formats", "json", "avro", "json with text")
	}
	s.keyKinds = drawSome(t, "keys", "text", "long", "long", "none")
	return s
}

func (s *source) produceOne() {
	amount := rapid.IntRange(1, 1000).Draw(s.t, "amount")
	spelling := rapid.SampledFrom(s.spellings).Draw(s.t, "spelling")
	format := rapid.SampledFrom(s.formats).Draw(s.t, "value format")
	value := fmt.Sprintf(`{%q: %d}`, spelling, amount)
	switch format {
	case "avro":
		value = string(s.encode[spelling](value))
		hasColumn := len(s.current.Schema().Find("amount")) > 0 && len(s.spellings) == 1
		if hasColumn && rapid.Bool().Draw(s.t, "is renamed") {
			value = string(s.encode["total"](fmt.Sprintf(`{"total": %d}`, amount)))
		}
	case "json with text":
		value = fmt.Sprintf(`{%q: "%d"}`, spelling, amount)
	}
	s.usedValues[spelling+" "+format] = true
	n := rapid.Int64Range(0, 5).Draw(s.t, "key")
	keys := map[string]string{"text": fmt.Sprint("key ", n), "long": longKey(n<<24 + 0x80_80_01)}
	key := keys[rapid.SampledFrom(s.keyKinds).Draw(s.t, "kind")]
	s.isSuspect = s.isSuspect || (s.isKeyed && len(key) == 8 && s.subjects[1] == "shop.Key")
	row := key
	if !s.isKeyed || key == "" {
		row = fmt.Sprint("record ", s.clock)
	}
	// Only a text key is certain to have its own row.
	canInherit := s.isKeyed && s.config["table.format"] == "json" && strings.HasPrefix(key, "key") && len(s.spellings) == 1
	if canInherit && s.amounts[row] != 0 && rapid.Bool().Draw(s.t, "is unchanged") {
		form := rapid.SampledFrom([]string{quotedPlaceholder, placeholderMap}).Draw(s.t, "placeholder")
		s.produce(int32(n%3), key, `{"amount": `+form+`}`)
		s.hasPlaceholders = true
		return
	}
	s.amounts[row] = float64(amount)
	s.produce(int32(n%3), key, value)
	// Only keys that no schema decodes tell longs from the keys of a subject without a topic. Real sequences mostly consist of such keys.
	if len(key) == 8 && s.isKeyed {
		neighbor := longKey(n << 24)
		s.amounts[neighbor] = float64(amount)
		s.produce(int32(n%3), neighbor, value)
	}
}

// query returns what SQL returns for count(*) and sum(amount). Engines ignore capitals in the name of a column.
func (s *source) query() (rows int, sum float64) {
	all := s.allRows()
	for _, c := range s.current.Schema().Root.Children[columns.Builtins:] {
		for i := 0; i < len(all) && strings.EqualFold(c.Name, "amount"); i++ {
			n, _ := strconv.ParseFloat(fmt.Sprint(all[i][c.Name]), 64) // null counts as 0
			sum += n
		}
	}
	return len(all), sum
}

func (s *source) check() {
	var want float64
	for _, amount := range s.amounts {
		want += amount
	}
	rows, sum := s.query()
	hasOnlyBytes := slices.Equal(s.types(), []string{"value binary"}) // the query fails, and the rows have their records whole
	isEqual := rows == len(s.amounts) && (sum == want || hasOnlyBytes)
	absent := s.current.Missed.Absent
	// A table that began after deleted records says so in a property. Only a table that needs those records also counts missed rows.
	isReported := s.report() != "0" || (absent.Skipped > 0 && (!s.isKeyed || absent.Beginning != "expired"))
	require.True(s.t, isEqual || isReported, "%d rows of %d, and the sum %v of %v, with %v", rows, len(s.amounts), sum, want, s.types())

	// An upsert table counts the replaced rows until a rewrite.
	mayCountReplaced := s.isKeyed && len(s.usedValues) > 1
	if isEqual && !s.isSuspect && !mayCountReplaced {
		require.Equal(s.t, "0", s.report(), "%v", s.types())
	}
}

func TestATableEqualsItsSourceOrReportsWhyNot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSource(t)
		if rapid.IntRange(0, 3).Draw(t, "declares at once") == 0 {
			s.declare("amount:double")
		}
		for range rapid.IntRange(1, 4).Draw(t, "rounds") {
			for range rapid.IntRange(1, 6).Draw(t, "records") {
				s.produceOne()
			}
			if rapid.IntRange(0, 7).Draw(t, "expires") == 0 {
				s.expire(rapid.IntRange(0, 2).Draw(t, "partition"))
				s.isSuspect = true
			}
			require.NoError(t, s.round())
			s.check()
		}

		// The remedies that the table names leave only the causes that need the source again.
		s.declare("amount:double")
		if !s.isKeyed {
			s.config["table.format"] = "json"
		}
		s.rewrite()
		clear(s.usedValues)
		for _, f := range s.current.DescribeMissed().Fields {
			if f.Cause == "inexact" && s.hasPlaceholders && s.isSuspect {
				continue
			}
			require.Contains(t, "expired gap keyless numeric_key no_schema", f.Cause)
			require.True(t, s.isKeyed || f.Cause == "gap", f.Cause)
		}
		s.check()
	})
}
