package kafka

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// fault is what happens to the victim, or to the bucket, in one trial.
type fault int

const (
	faultKill       fault = iota // SIGKILL
	faultFreeze                  // SIGSTOP, which stands in for a machine that vanishes
	faultSlowBucket              // the victim is unharmed, and each PUT takes slowPut
)

// victimRole is the victim's role in its cluster.
type victimRole string

const (
	followerVictim  victimRole = "follower"
	leaderVictim    victimRole = "Raft leader"
	statelessVictim victimRole = "stateless broker"
	kafkaVictim     victimRole = "broker of Apache Kafka"
)

const (
	slowPut = 4 * time.Second
	// bulkRate is the load through the bucket in failover-bucket, in MB/s.
	bulkRate = 10
)

// failoverScenario is a series of trials on one cluster.
type failoverScenario struct {
	name, title string
	heading     string // of its column in BENCHMARKS.md
	fault       fault
	victims     []victimRole // of the trials, in turn
	trials      int
	secure      bool // TLS and authentication
	bulk        bool // bulkRate runs beside the clients
	tuned       bool // the clients have the timeouts that the guide recommends
}

// crashScenarios make up the workload failover, together with kafkaScenario.
func crashScenarios() []failoverScenario {
	nodes := []victimRole{followerVictim, leaderVictim}
	return []failoverScenario{
		{name: "follower", heading: "follower", title: "a follower is killed", victims: []victimRole{followerVictim}, trials: 10},
		{name: "leader", heading: "Raft leader", title: "the Raft leader is killed", victims: []victimRole{leaderVictim}, trials: 10},
		{
			name: "stateless", heading: "stateless broker", title: "a stateless broker is killed",
			victims: []victimRole{statelessVictim}, trials: 10,
		},
		{name: "tls", title: "a node is killed, with TLS and authentication", victims: nodes, trials: 4, secure: true},
		{
			name: "bucket", heading: "a node under 10 MB/s", title: "a node is killed, with 10 MB/s through the bucket",
			victims: nodes, trials: 4, bulk: true,
		},
	}
}

func kafkaScenario() failoverScenario {
	return failoverScenario{
		name: "kafka", heading: kafkaName, title: "a broker of Apache Kafka is killed", victims: []victimRole{kafkaVictim}, trials: 10,
	}
}

// timeoutScenarios measure what the recommended timeouts gain, and that they are safe on a slow bucket.
//
// The scenarios use TLS, as a cluster of `cpnode init` does. The kernel still accepts connections for a frozen process, so only the TLS
// handshake makes a new connection time out as it would with a machine that has vanished.
func timeoutScenarios() []failoverScenario {
	nodes := []victimRole{followerVictim, leaderVictim}
	return []failoverScenario{
		{
			name: "silent", heading: "default timeouts", title: "a node is frozen; default timeouts",
			fault: faultFreeze, victims: nodes, trials: 4, secure: true,
		},
		{
			name: "silent-tuned", heading: "recommended timeouts", title: "a node is frozen; recommended timeouts",
			fault: faultFreeze, victims: nodes, trials: 4, secure: true, tuned: true,
		},
		{
			name: "slow-bucket", title: fmt.Sprintf("a PUT takes %.0f s; recommended timeouts", slowPut.Seconds()),
			fault: faultSlowBucket, victims: []victimRole{followerVictim}, trials: 2, secure: true, tuned: true,
		},
	}
}

// failoverWorks are the workload failover, and a workload for each single scenario.
func failoverWorks() []work {
	works := []work{{name: "failover", measure: failover, limit: time.Hour, extra: true}}
	for _, s := range slices.Concat(crashScenarios(), []failoverScenario{kafkaScenario()}, timeoutScenarios()) {
		measure := func(ctx context.Context, r *run) error {
			_, err := s.measure(ctx, r)
			return err
		}
		works = append(works, work{name: "failover-" + s.name, measure: measure, limit: time.Hour, extra: true, needsKafka: s.onKafka()})
	}
	return works
}

// failover measures how long clients pause when their broker is killed, and compares the median with Apache Kafka's.
func failover(ctx context.Context, r *run) error {
	var plain failoverResults
	for _, s := range crashScenarios() {
		results, err := s.measure(ctx, r)
		if err != nil {
			return fmt.Errorf("%s: %w", s.title, err)
		}
		if !s.secure && !s.bulk {
			plain = append(plain, results...)
		}
	}
	var ofKafka failoverResults
	if r.kafka != "" {
		var err error
		if ofKafka, err = kafkaScenario().measure(ctx, r); err != nil {
			return err
		}
	}
	r.describe("a follower, the Raft leader and a stateless broker together")
	r.atMost(medianFigure, plain.medianPause().Seconds(), medianPauseTarget.Seconds(), " s")
	if ofKafka != nil {
		r.atMost("the same, against Apache Kafka's", ratio(plain.medianPause(), ofKafka.medianPause()), 0.1, " times")
	}
	return nil
}

func (s failoverScenario) onKafka() bool { return s.victims[0] == kafkaVictim }

// usesBucket reports whether the clients' own records go through the bucket, although they are small.
func (s failoverScenario) usesBucket() bool { return s.bulk || s.fault == faultSlowBucket }

// measure runs the trials on a new cluster, and reports them.
func (s failoverScenario) measure(ctx context.Context, r *run) (results failoverResults, err error) {
	for _, library := range failoverLibraries() {
		if err := library.install(ctx); err != nil {
			return nil, err
		}
	}
	r.setting(fmt.Sprintf("Java, librdkafka, franz-go and sarama; a small record for each of %d partitions every %d ms",
		failoverPartitions, failoverInterval.Milliseconds()))
	for _, setting := range r.failover.clientConfig {
		r.setting("`" + setting + "`")
	}
	r.describe("%s", s.title)
	err = s.onCluster(ctx, r, func(bed *failoverBed) error {
		for i := range cmp.Or(r.failover.kills, size(r, s.trials, len(s.victims))) {
			result, err := bed.runTrial(ctx, i+1, s.victims[i%len(s.victims)])
			if err != nil {
				return fmt.Errorf("trial %d: %w", i+1, err)
			}
			fmt.Fprint(os.Stderr, result.breakdown())
			// Apache Kafka may lose records of sarama, whose default is acks=1.
			if result.hasLoss() && !s.onKafka() {
				return fmt.Errorf("trial %d has lost records", i+1)
			}
			results = append(results, result)
		}
		results.report(r, s)
		results.publish(r, s)
		return nil
	})
	return results, err
}

// slowLatency is that of faultSlowBucket.
func slowLatency() s3sim.Latency {
	latency := s3sim.S3Latency()
	latency.Put = slowPut
	return latency
}

// failoverOptions are the changes that the command line makes to the failover workloads.
type failoverOptions struct {
	kills        int
	clientConfig []string // LIBRARY:KEY=VALUE
}

func (o failoverOptions) validate() error {
	if o.kills < 0 {
		return fmt.Errorf("--kills must not be negative, but is %d", o.kills)
	}
	for _, setting := range o.clientConfig {
		name, pair, _ := strings.Cut(setting, ":")
		key, _, hasValue := strings.Cut(pair, "=")
		isKnown := slices.ContainsFunc(failoverLibraries(), func(l failoverLibrary) bool { return l.name == name })
		if !isKnown || key == "" || !hasValue {
			return fmt.Errorf("--client-config needs LIBRARY:KEY=VALUE with java, librdkafka, franz-go or sarama, not %q", setting)
		}
	}
	return nil
}

// settingsOf returns the KEY=VALUE pairs for one library.
func (o failoverOptions) settingsOf(library failoverLibrary) (pairs []string) {
	for _, setting := range o.clientConfig {
		if pair, matches := strings.CutPrefix(setting, library.name+":"); matches {
			pairs = append(pairs, pair)
		}
	}
	return pairs
}
