package server_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// summed are the fields of the records. A count names three for each cause, so it can name them all.
var summed = []string{"a", "b", "o.x"}

// sale is a record, with the numbers that it has.
type sale struct {
	*kgo.Record
	numbers map[string]string // by field
}

// seller makes random records. Each run has only some kinds of trouble, so that many tables have none.
type seller struct {
	*rand.Rand
	numbers                  []string
	hasSchemas, hasMalformed bool
	isKeyed                  bool
}

func newSeller(seed uint64) *seller {
	s := &seller{Rand: rand.New(rand.NewPCG(seed, 0)), numbers: []string{"1", "2", "7", "-3", "40", "2.5"}, isKeyed: seed%2 == 1}
	for _, odd := range []string{"9007199254740993", `"12"`, "0.12345678901234567890123", "[4]"} {
		if s.IntN(5) == 0 {
			s.numbers = append(s.numbers, odd)
		}
	}
	s.hasSchemas = s.IntN(3) == 0
	s.hasMalformed = s.IntN(5) == 0
	return s
}

func (s *seller) next() sale {
	made := sale{&kgo.Record{Key: fmt.Append(nil, "k", s.IntN(6))}, map[string]string{}}
	if s.IntN(10) == 0 {
		return made // a tombstone
	}
	if s.hasSchemas && s.IntN(2) == 0 {
		return s.withSchema(made)
	}
	var members []string
	for _, field := range summed {
		if s.IntN(3) > 0 {
			value := s.numbers[s.IntN(len(s.numbers))]
			made.numbers[field] = strings.Trim(value, `"[]`)
			members = append(members, map[string]string{"a": `"a":` + value, "b": `"b":` + value, "o.x": `"o":{"x":` + value + "}"}[field])
		}
	}
	made.Value = []byte("{" + strings.Join(members, ",") + "}")
	if s.hasMalformed && s.IntN(8) == 0 {
		made.Value = made.Value[:len(made.Value)-1]
	}
	return made
}

// withSchema gives the record a schema of Kafka Connect, whose types change from one record to the next.
func (s *seller) withSchema(made sale) sale {
	types := [][2]string{{"int32", "5"}, {"int64", "9007199254740993"}, {"int64", "6"}, {"double", "0.25"}, {"string", `"8"`}}
	chosen := types[s.IntN(len(types))]
	made.numbers["b"] = strings.Trim(chosen[1], `"`)
	const envelope = `{"schema":{"type":"struct","fields":[{"field":"b","type":%q}]},"payload":{"b":%s}}`
	made.Value = fmt.Appendf(nil, envelope, chosen[0], chosen[1])
	return made
}

// storedVersion is what a metadata file says of its table.
type storedVersion struct {
	Properties map[string]string `json:"properties"`
	Progress   struct {
		Offsets []int64 `json:"offsets"`
	} `json:"cpnode-progress"`
}

func (v *storedVersion) names(field string) bool {
	isUndecoded := strings.Contains(v.Properties["cpnode.missed.cure"], "some records are not decoded")
	return isUndecoded || slices.ContainsFunc(strings.Split(v.Properties["cpnode.missed.fields"], ", "), func(name string) bool {
		return name == field || strings.HasSuffix(field, "."+name)
	})
}

func addNumber(t require.TestingT, sum *big.Rat, value any) {
	if list, isList := value.([]any); isList {
		for _, item := range list {
			addNumber(t, sum, item)
		}
		return
	}
	text := strings.Trim(fmt.Sprint(value), `"[]`)
	if f, isDouble := value.(float64); isDouble {
		text = strconv.FormatFloat(f, 'f', -1, 64)
	}
	if value != nil {
		number, isNumber := new(big.Rat).SetString(text)
		require.True(t, isNumber, text)
		sum.Add(sum, number)
	}
}

// checkSums reports whether the version has missed rows.
func checkSums(t *testbed.Bed, folder *tablerows.Folder, path string, sales []sale, isKeyed bool) bool {
	content, err := folder.Read(t.Context(), path)
	require.NoError(t, err)
	text, err := tablerows.Decompressed(path, content)
	require.NoError(t, err)
	var version storedVersion
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(text, string(content))), &version))
	metadata, err := folder.Load(t.Context(), path)
	require.NoError(t, err)
	rows, err := folder.Rows(t.Context(), metadata)
	require.NoError(t, err)

	kept := map[string]sale{}
	for i, s := range sales {
		identity := fmt.Sprint(i)
		if isKeyed {
			identity = string(s.Key)
		}
		if s.Offset < version.Progress.Offsets[s.Partition] {
			kept[identity] = s
		}
	}
	hasMissed := version.Properties["cpnode.missed.rows"] != ""
	for _, field := range summed {
		var want, got big.Rat
		for _, s := range kept {
			if number, has := s.numbers[field]; has {
				addNumber(t, &want, number)
			}
		}
		for _, row := range rows {
			value := row[field]
			if inner, isStruct := row["o"].(map[string]any); isStruct && field == "o.x" {
				value = inner["x"]
			}
			addNumber(t, &got, value)
		}
		isExplained := hasMissed && version.names(field)
		require.True(t, want.Cmp(&got) == 0 || isExplained, "%s: the sum of %s is %s instead of %s, with %v",
			path, field, got.FloatString(3), want.FloatString(3), version.Properties)
	}
	return hasMissed
}

func TestEachSumOfATableIsRightOrTheTableSaysSo(t *testing.T) {
	seeds := uint64(60)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) { sellAndSum(t, newSeller(seed)) })
		})
	}
}

func sellAndSum(t *testbed.Bed, s *seller) {
	n := startJSONTable(t, s.isKeyed)
	client := kafkaClient(t, n.Server)
	var sales []sale
	for range 8 {
		var records []*kgo.Record
		for range 1 + s.IntN(3) {
			sales = append(sales, s.next())
			records = append(records, sales[len(sales)-1].Record)
		}
		n.produce(client, records...)
		table := n.commit()
		if s.IntN(4) == 0 {
			n.askForRewrite(table)
		}
	}
	table := n.await(func(t *ops.DescribeTableResponse) bool { return t.Rewritten == t.Rewrites })
	folder := n.folderOf(table)
	var paths []string
	require.NoError(t, folder.List(t.Context(), "metadata/", "", func(o objectstore.Object) bool {
		paths = append(paths, o.Key)
		return true
	}))
	paths = slices.DeleteFunc(paths, func(path string) bool { return !strings.HasSuffix(path, ".json") })
	require.Greater(t, len(paths), 2)
	hasOnlyNumbers := len(s.numbers) == 6 && !s.hasSchemas && !s.hasMalformed
	for _, path := range paths {
		hasMissed := checkSums(t, folder, path, sales, s.isKeyed)
		require.False(t, hasMissed && hasOnlyNumbers, "%s: whole numbers and fractions miss no column", path)
	}
}
