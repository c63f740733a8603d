package verify

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func data(offset, producer int64, txn string, partition int32, number int64) Record {
	return Record{Offset: offset, ProducerID: producer, Txn: txn, Source: Source{partition, number}}
}

func marker(offset, producer int64, m Marker) Record {
	return Record{Offset: offset, ProducerID: producer, Marker: m}
}

// valid has two producers whose transactions interleave. a1 spans both logs, b1 aborts, and b2 repeats it. The commit
// of a2 got no response and did not happen. Offsets leave gaps, into which tests insert.
func valid() *History {
	x := []Record{
		data(0, 1, "a1", 0, 0), data(10, 2, "b1", 1, 0), marker(20, 2, Aborted), data(30, 2, "b2", 1, 0),
		marker(40, 1, Committed), marker(50, 2, Committed), data(60, 1, "a2", 0, 2), marker(70, 1, Aborted),
	}
	y := []Record{data(0, 1, "a1", 0, 1), marker(10, 1, Committed)}
	return &History{
		Commits: []Commit{{"a1", "a", "g", 2, 10, 20}, {"b2", "b", "g", 1, 15, 25}, {"a2", "a", "g", 1, 30, 50}},
		Acks:    map[string]int64{"a1": 22, "b2": 27},
		Fences:  []Fence{{"a", Span{35, 40}}},
		Reads:   []Read{{Log: "x", Next: 71, Records: []Record{x[0], x[3]}, At: 26}},
		Waits:   []Wait{{"x", 71, 71}},
		Logs:    []Log{{Name: "x", Records: x}, {Name: "y", Records: y}},
		Offsets: map[string]map[int32]int64{"g": {0: 2, 1: 1}},
	}
}

func insert(log *Log, records ...Record) {
	log.Records = append(log.Records, records...)
	slices.SortFunc(log.Records, func(a, b Record) int { return int(a.Offset - b.Offset) })
}

func undoB2(h *History) { h.Logs[0].Records[5].Marker, h.Reads, h.Offsets["g"][1] = Aborted, nil, 0 }

func commitA2(h *History) {
	h.Logs[0].Records[7].Marker, h.Reads, h.Offsets["g"][0] = Committed, nil, 3
}

func TestDoctoredHistories(t *testing.T) {
	for name, test := range map[string]struct {
		doctor func(*History)
		want   []string
	}{
		"unchanged":                 {func(*History) {}, nil},
		"the same log twice":        {func(h *History) { h.Logs = append(h.Logs, valid().Logs...) }, nil},
		"a commit without response": {func(h *History) { commitA2(h); h.Fences = nil }, nil},
		"a commit during the fence": {func(h *History) { commitA2(h); h.Fences[0].End = 55 }, nil},
		"a commit of the successor": {func(h *History) { commitA2(h); h.Commits[2].Since = 45 }, nil},
		"another id is fenced":      {func(h *History) { commitA2(h); h.Fences[0].ID = "b" }, nil},
		"a restore undoes a commit": {func(h *History) { undoB2(h); h.Losses = []Span{{26, 28}} }, nil},

		"an aborted record is read": {
			func(h *History) { h.Reads[0].Records = append(h.Reads[0].Records, h.Logs[0].Records[1]) }, []string{AbortedRead},
		},
		"an abort becomes a commit": {
			func(h *History) { h.Logs[0].Records[2].Marker, h.Reads = Committed, nil }, []string{AbortedRead},
		},
		"a read before the commit":      {func(h *History) { h.Reads[0].At = 24 }, []string{OpenRead}},
		"a commit becomes an abort":     {undoB2, []string{LostWrite}},
		"a restore undoes an older one": {func(h *History) { undoB2(h); h.Losses = []Span{{28, 29}} }, []string{LostWrite}},
		"a restore undoes a later one":  {func(h *History) { undoB2(h); h.Losses = []Span{{1, 2}} }, []string{LostWrite}},
		"a committed record is hidden":  {func(h *History) { h.Reads[0].Records = h.Reads[0].Records[:1] }, []string{LostWrite}},
		"one partition aborts":          {func(h *History) { h.Logs[1].Records[1].Marker = Aborted }, []string{Torn, OffsetsAlone}},
		"a batch is appended twice":     {func(h *History) { insert(&h.Logs[1], data(5, 1, "a1", 0, 1)) }, []string{Duplicate}},
		"a record is read twice":        {func(h *History) { h.Reads[0].From = 1 }, []string{Duplicate}},
		"offsets commit alone":          {func(h *History) { h.Offsets["g"][0] = 3 }, []string{OffsetsAlone}},
		"records commit alone":          {func(h *History) { delete(h.Offsets["g"], 1) }, []string{RecordsAlone}},
		"a zombie's records commit":     {commitA2, []string{FencedCommit}},
		"a zombie is told it committed": {func(h *History) { h.Acks["a2"] = 51 }, []string{FencedCommit, LostWrite}},
		"a survivor of a restore":       {func(h *History) { commitA2(h); h.Fences[0].ID = "" }, []string{FencedCommit}},
		"a batch after its marker": {
			func(h *History) { insert(&h.Logs[0], data(80, 1, "a2", 0, 3), marker(90, 1, Aborted)) }, []string{BehindMarker},
		},
		"a batch in another transaction": {func(h *History) { insert(&h.Logs[0], data(65, 1, "a0", 0, 3)) }, []string{BehindMarker}},
		"a batch of an older epoch":      {func(h *History) { h.Logs[0].Records[4].Epoch = 1 }, []string{BehindMarker}},
		"a marker is missing":            {func(h *History) { h.Logs[0].Records = h.Logs[0].Records[:7] }, []string{Stalled}},
		"the stable offset stays behind": {func(h *History) { h.Waits[0].Stable = 60 }, []string{Stalled}},
		"a broker lacks a marker": {
			func(h *History) { h.Logs = append(h.Logs, Log{Name: "y", Records: h.Logs[1].Records[:1]}) }, []string{BrokersDiffer},
		},
		"a read of other content": {func(h *History) { h.Reads[0].Records[0].Txn = "z" }, []string{UnexpectedRead}},
		"a record is copied twice": {func(h *History) {
			commitA2(h)
			h.Fences, h.Logs[0].Records[6].Source.Number, h.Offsets["g"][0] = nil, 1, 2
		}, []string{Duplicate}},
	} {
		t.Run(name, func(t *testing.T) {
			h := valid()
			test.doctor(h)
			found := Check(h)
			require.ElementsMatch(t, test.want, slices.Collect(maps.Keys(found)), found.Lines())
		})
	}
}
