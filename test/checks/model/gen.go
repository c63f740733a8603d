package model

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand"
	"slices"
	"strings"
)

// Gen generates random operations that fit a model's state. It uses few topics, partitions, producers and keys, so
// that they collide often, and includes typical client mistakes. It is not safe for concurrent use.
type Gen struct {
	r       *rand.Rand
	clockMs int64
	keys    int             // object keys generated so far
	commits []commitRequest // the latest ones, for retries
}

// The pools of random values. There are fewer than twice as many topic ids as names, so both are reused.
const (
	topicIDs       = 6
	topicNames     = 5
	partitions     = 3
	producerIDs    = 3
	recentCommits  = 12
	startOfClockMs = 1_700_000_000_000
)

// NewGen returns a generator whose operations depend on r and on the models passed to [Gen.Next] alone.
func NewGen(r *rand.Rand) *Gen {
	return &Gen{r: r, clockMs: startOfClockMs}
}

// generator creates requests of one operation, in proportion to its weight.
type generator struct {
	weight int
	op     string
	make   func(*Gen, *Model) any
}

// logGenerators cover the operations on logs and files.
var logGenerators = []generator{
	{50, "commit-file", (*Gen).commitFile},
	{10, "find-batches", (*Gen).findBatches},
	{8, "list-offsets", (*Gen).listOffsets},
	{4, "get-log-info", (*Gen).targets},
	{4, "get-producer-state", (*Gen).targets},
	{2, "get-cross-tier-log-start", (*Gen).targets},
	{8, "create-topics", (*Gen).createTopics},
	{1, "delete-topics", (*Gen).deleteTopics},
	{2, "list-topics", (*Gen).listTopics},
	{2, "describe-topic", (*Gen).describeTopic},
	{4, "delete-records", (*Gen).deleteRecords},
	{4, "prune-diskless-logs", (*Gen).prune},
	{3, "enforce-retention", (*Gen).retention},
	{4, "purge-deleted-logs", (*Gen).purge},
	{4, "get-files-to-delete", (*Gen).filesToDelete},
	{4, "delete-files", (*Gen).deleteFiles},
	{3, "is-safe-to-delete-file", (*Gen).isSafe},
	{2, "list-files", (*Gen).listFiles},
	{3, "advance-cross-tier-log-start", (*Gen).advance},
	{6, "init-diskless-log", (*Gen).initLogs},
	{2, "repair-diskless-log", (*Gen).repair},
	{1, "expire-fences", (*Gen).expire},
	{1, "expire-replays", (*Gen).expire},
}

// plainGenerators create requests that atEdge leaves alone: those on brokers and the switch, whose wire limits are not
// modelled, and expire-producers, which is modelled only without a limit.
var plainGenerators = []generator{
	{1, "expire-producers", (*Gen).expireProducers},
	{2, "register-broker", (*Gen).registerBroker},
	{14, "broker-heartbeat", (*Gen).heartbeat},
	{2, "fence-broker", (*Gen).fenceBroker},
	{1, "unfence-broker", (*Gen).fenceBroker},
	{10, "register-partitions", (*Gen).registerPartitions},
	{8, "alter-partition", (*Gen).alterPartition},
	{4, "elect-leader", (*Gen).electLeader},
	{6, "begin-switch", (*Gen).beginSwitch},
	{12, "commit-seal", (*Gen).commitSeal},
	{6, "commit-prefix-in-remote-storage", (*Gen).commitPrefix},
	{6, "override-switch", (*Gen).override},
	{8, "describe-partitions", (*Gen).describePartitions},
}

// The generators below groupsLevel, and all of them.
var (
	releasedGenerators = slices.Concat(logGenerators, plainGenerators)
	allGenerators      = slices.Concat(releasedGenerators, groupGenerators)
)

// Next returns an operation, its time and its JSON request. The clock sometimes stands still or goes back, and some
// requests have an extreme number or list (see atEdge). The caller must run the operation on m, and on the system
// under test, before the next call.
func (g *Gen) Next(m *Model) (op string, nowMs int64, request []byte) {
	chosen, plain := g.generator(m)
	if m.cfg.FeatureLevel >= mergesLevel && g.one(8) { // keeps the random sequence of lower levels unchanged
		chosen, plain = generator{op: "merge-batches", make: (*Gen).mergeBatches}, false
	}
	if m.cfg.FeatureLevel >= undeleteLevel && g.one(16) {
		chosen, plain = pick(g, trashGenerators...), true
	}
	if m.cfg.FeatureLevel >= inlineLevel && g.one(8) {
		chosen, plain = pick(g, inlineGenerators...), false
	}
	if m.cfg.FeatureLevel >= transactionsLevel && g.one(3) {
		chosen, plain = pick(g, transactionGenerators...), true
	}
	if m.cfg.FeatureLevel >= compactionLevel && g.one(5) {
		chosen, plain = pick(g, compactionGenerators...), false
	}
	if m.cfg.FeatureLevel >= consumerGroupsLevel && g.one(30) {
		chosen, plain = pick(g, consumerGroupGenerators...), true
	}
	if m.cfg.FeatureLevel >= findTopicsLevel && g.one(100) {
		chosen, plain = generator{op: "find-topics", make: (*Gen).findTopics}, true
	}
	if m.cfg.FeatureLevel >= reclaimLevel && g.one(10) {
		chosen, plain = generator{op: "move-batches", make: (*Gen).moveBatches}, false
	}
	if m.cfg.FeatureLevel >= migrationLevel && g.one(4) {
		chosen, plain = pick(g, migrationGenerators...), true
	}
	if m.cfg.FeatureLevel >= shareGroupsLevel && g.one(6) {
		chosen, plain = pick(g, shareGenerators...), true
	}
	if m.cfg.FeatureLevel >= tablesLevel && g.one(5) {
		chosen = pick(g, tableGenerators...)
		if m.cfg.FeatureLevel >= tableRewritesLevel && g.one(4) {
			chosen = pick(g, laterTableGenerators...)
		}
		plain = true
	}
	if m.cfg.FeatureLevel >= replicaListsLevel && g.one(12) {
		chosen = pick(g, topicGenerators...)
		plain = true
	}
	nowMs = g.now()
	request, err := json.Marshal(chosen.make(g, m))
	if err != nil {
		panic(err) // requests are plain structs
	}
	if !plain && g.one(8) {
		request = g.atEdge(request)
	}
	return chosen.op, nowMs, request
}

// generator picks one by weight, and reports whether it is a plain one.
func (g *Gen) generator(m *Model) (chosen generator, plain bool) {
	generators := releasedGenerators
	if m.cfg.FeatureLevel >= groupsLevel {
		generators = allGenerators
	}
	total := 0
	for _, c := range generators {
		total += c.weight
	}
	n := g.r.Intn(total)
	i := slices.IndexFunc(generators, func(c generator) bool {
		n -= c.weight
		return n < 0
	})
	return generators[i], i >= len(logGenerators)
}

func (g *Gen) now() int64 {
	switch {
	case g.one(5):
	case g.one(20):
		return g.clockMs - g.upTo(5000)
	case g.one(150):
		g.clockMs += g.upTo(10 * 86_400_000)
	case g.one(10):
		g.clockMs += g.upTo(900_000)
	default:
		g.clockMs += g.upTo(1000)
	}
	return g.clockMs
}

// one is true with probability 1/n.
func (g *Gen) one(n int) bool { return g.r.Intn(n) == 0 }

// upTo returns a number in [0, n].
func (g *Gen) upTo(n int64) int64 {
	if n == math.MaxInt64 {
		return g.r.Int63()
	}
	return g.r.Int63n(n + 1)
}

func pick[T any](g *Gen, from ...T) T { return from[g.r.Intn(len(from))] }

// some generates one to three items.
func some[T any](g *Gen, item func() T) []T {
	items := make([]T, 0, 3)
	for range 1 + g.r.Intn(3) {
		items = append(items, item())
	}
	return items
}

func (g *Gen) topicID() topicID {
	return topicID(fmt.Sprintf("00000000-0000-4000-8000-%012x", 1+g.r.Intn(topicIDs)))
}

func (g *Gen) topicName() string { return fmt.Sprintf("t-%d", g.r.Intn(topicNames)) }

// target usually names an existing log. The choice depends on the seed, not on map order.
func (g *Gen) target(m *Model) target {
	known := m.allLogs()
	if len(known) == 0 || g.one(20) {
		return target{g.topicID(), partition(g.r.Intn(partitions + 1))}
	}
	return pick(g, known...)
}

// offset returns an offset near a log's ends or batch boundaries.
func (g *Gen) offset(m *Model, at target) int64 {
	l := m.log(at)
	if l == nil {
		return g.upTo(10)
	}
	edges := []int64{-1, 0, l.start - 1, l.start, l.disklessStart, l.highWatermark, l.highWatermark + 1}
	for range 4 {
		edges = append(edges, g.upTo(l.highWatermark))
	}
	if len(l.batches) > 0 {
		b := pick(g, l.batches...)
		edges = append(edges, b.baseOffset, b.lastOffset, b.baseOffset, b.lastOffset)
	}
	return max(-2, pick(g, edges...))
}

// timestamp returns a time near the clock or a log's batches.
func (g *Gen) timestamp(m *Model, at target) int64 {
	if l := m.log(at); l != nil && len(l.batches) > 0 && !g.one(4) {
		return pick(g, l.batches...).timestamp() + g.upTo(2) - 1
	}
	return pick(g, 0, g.clockMs, g.clockMs+1_000_000)
}

// cap returns a small limit, no limit, or occasionally an invalid one.
func (g *Gen) cap() natural {
	if g.one(60) {
		return -1
	}
	return pick[natural](g, 0, 1, 1, 2, 3, 5, 20)
}

// key returns a new object key, or that of a file, a fence or a recent commit.
func (g *Gen) key(m *Model) string {
	switch {
	case g.one(12) && len(m.files) > 0:
		return pick(g, m.files...).key
	case g.one(12) && len(m.fences) > 0:
		return pick(g, slices.Sorted(maps.Keys(m.fences))...)
	case g.one(30):
		return fmt.Sprintf("wal/%06d", max(0, g.keys-g.r.Intn(20)))
	}
	g.keys++
	return fmt.Sprintf("wal/%06d", g.keys)
}

// knownKey usually returns the key of a file, often a deletable one.
func (g *Gen) knownKey(m *Model) string {
	if marked := m.markedKeys(); len(marked) > 0 && g.one(2) {
		return pick(g, marked...)
	}
	if len(m.files) > 0 && g.one(2) {
		return pick(g, m.files...).key
	}
	return g.key(m)
}

// deletedKey returns a known key, or occasionally an invalid one.
func (g *Gen) deletedKey(m *Model) string {
	if g.one(40) {
		return pick(g, "", strings.Repeat("k", 1025))
	}
	return g.knownKey(m)
}

func (m *Model) markedKeys() []string {
	keys := []string{}
	for _, f := range m.files {
		if f.markedAt != live {
			keys = append(keys, f.key)
		}
	}
	return keys
}
