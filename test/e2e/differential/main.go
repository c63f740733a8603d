// Differential sends the same seeded requests to cpnode and to Apache Kafka, and compares the responses: error
// codes, offsets, configs and whatever else does not name a particular cluster. It covers every request and version
// that both serve, what compaction leaves, share groups and streams groups. A test checks that it varies every field of every request.
// The script run, beside it, starts the two brokers.
//
// Each must be a single broker that creates no topics by itself and has no initial rebalance delay or assignment interval. Kafka needs its
// StandardAuthorizer, with the anonymous user as a super user.
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

func main() {
	ours, theirs := flag.String("cpnode", "", "address of cpnode's Kafka port"), flag.String("kafka", "", "address of Apache Kafka")
	first, seeds := flag.Uint64("seed", 1, "first seed"), flag.Uint64("seeds", 5, "number of sequences")
	parallel := flag.Int("parallel", 4, "number of sequences that run at once")
	only := flag.String("only", "", "send only the requests that match this regular expression, without transactions and compaction")
	r := &report{seen: map[string]int{}, versions: map[[2]int16]bool{}}
	flag.BoolVar(&r.verbose, "v", false, "print every request with Kafka's response")
	flag.Parse()
	chosen, err := regexp.Compile(*only)
	if err != nil {
		fmt.Println("FAILED: -only:", err)
		os.Exit(2)
	}
	var sequences errgroup.Group
	sequences.SetLimit(max(*parallel, 1))
	for seed := *first; seed < *first+*seeds; seed++ {
		sequences.Go(func() error {
			err := runSequence(r, *ours, *theirs, seed, chosen)
			if err != nil {
				fmt.Printf("FAILED: seed %d: %v\n", seed, err)
			}
			return err
		})
	}
	if sequences.Wait() != nil {
		os.Exit(1)
	}
	if len(r.seen) > 0 {
		fmt.Printf("FAILED: %d kinds of differences in %d requests\n", len(r.seen), r.requests)
		os.Exit(1)
	}
	fmt.Printf("ok: %d requests, of %d kinds and versions, got the same responses; compaction left the same %d records\n",
		r.requests, len(r.versions), r.compacted.Load())
}

type step struct {
	key     kmsg.Key
	version int16
	kind    kind
}

// runSequence works on topics and groups of its own.
func runSequence(r *report, ours, theirs string, seed uint64, only *regexp.Regexp) error {
	prefix := fmt.Sprintf("diff%x%x-", time.Now().UnixMilli(), seed)
	cpnode, kafka := newSide(ours, prefix), newSide(theirs, prefix)
	defer cpnode.disconnect()
	defer kafka.disconnect()
	kafka.lags = true
	if err := errors.Join(cpnode.setUp(), kafka.setUp()); err != nil {
		return err
	}
	for key := range cpnode.versions {
		if kinds[key].times+transactionKinds[key].times == 0 && !slices.Contains(slices.Concat(shareKeys, streamsKeys), key) {
			return fmt.Errorf("%s is served, and this test has no requests of it", key.Name())
		}
	}
	steps := slices.DeleteFunc(plan(kinds, cpnode, kafka, seed), func(s step) bool { return !only.MatchString(s.key.Name()) })
	transactions, whole := len(steps), only.String() == ""
	if whole {
		steps = append(steps, plan(transactionKinds, cpnode, kafka, seed)...)
	}
	for i, s := range steps {
		if i == transactions {
			if err := errors.Join(cpnode.setUpTransactions(), kafka.setUpTransactions()); err != nil {
				return err
			}
		}
		source := rand.NewPCG(seed, uint64(i))
		request, got, err := cpnode.take(s, *source)
		if err != nil {
			return fmt.Errorf("step %d, %s at cpnode: %w", i, s.key.Name(), err)
		}
		_, want, err := kafka.take(s, *source)
		if err != nil {
			return fmt.Errorf("step %d, %s at Kafka: %w", i, s.key.Name(), err)
		}
		if !r.compare(fmt.Sprintf("seed %d, step %d", seed, i), request, got, want) && i >= transactions {
			break // all later offsets and epochs may differ
		}
	}
	if whole {
		if err := compareCompaction(r, cpnode, kafka, seed); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(shareKeys, func(key kmsg.Key) bool { return only.MatchString(key.Name()) }) {
		if err := compareShareGroups(r, cpnode, kafka, seed); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(streamsKeys, func(key kmsg.Key) bool { return only.MatchString(key.Name()) }) {
		if err := compareStreamsGroups(r, cpnode, kafka, seed); err != nil {
			return err
		}
	}
	return errors.Join(cpnode.tearDown(), kafka.tearDown())
}

// plan has every version of the kinds that both brokers serve, in a random order.
func plan(kinds map[kmsg.Key]kind, cpnode, kafka *side, seed uint64) (steps []step) {
	for _, key := range slices.Sorted(maps.Keys(kinds)) {
		ours, theirs, kind := cpnode.versions[key], kafka.versions[key], kinds[key]
		for version := max(ours.MinVersion, theirs.MinVersion); version <= min(ours.MaxVersion, theirs.MaxVersion); version++ {
			times := kind.times
			if kind.about == aboutTransactions && isSecondVersion(key, version) {
				times *= 4 // few versions belong to it
			}
			steps = append(steps, slices.Repeat([]step{{key, version, kind}}, times)...)
		}
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

// report prints the first difference of each kind.
type report struct {
	mu        sync.Mutex
	requests  int
	versions  map[[2]int16]bool // by key and version
	compacted atomic.Int64      // records that were compared
	verbose   bool
	seen      map[string]int
}

func (r *report) compare(where string, request kmsg.Request, got, want facts) (same bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	r.versions[[2]int16{request.Key(), request.GetVersion()}] = true
	if r.verbose {
		fmt.Printf("%s: %s %s\n    Kafka: %v\n", where, kmsg.NameForKey(request.Key()), describe(request), want)
	}
	forgiveSlowPartitions(got, want)
	same = true
	for _, d := range differences(kmsg.NameForKey(request.Key()), got, want) {
		if isMeant(d) {
			continue
		}
		same = false
		if r.seen[d.kind()]++; r.seen[d.kind()] == 1 {
			fmt.Printf("%s: v%d %s\n    %s\n", where, request.GetVersion(), d, describe(request))
		}
	}
	return same
}
