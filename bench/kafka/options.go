// Package kafka measures the Kafka port of three cpnode processes on a simulated bucket with S3's latency.
//
// Each workload gets a new cluster and a new bucket; works.go lists them. A missed target is a
// result. A lost or misplaced record is an error.
//
// --kafka SCRIPT compares with Apache Kafka. The repository's script is test/e2e/kafka/peer, and another one must do the same.
// `SCRIPT start DIR PORT 1|3` takes two ports a broker from PORT on, prints the
// brokers' addresses and leaves their process ids in DIR/*.pid. `SCRIPT stop DIR` ends them.
// Only failover needs `SCRIPT revive DIR NUMBER`, which starts a killed broker again.
// The script runs `java` with the broker's properties as the last argument.
// `SCRIPT tool CLASS ARGS...` runs one of Kafka's programs, or a Java source file with their class path.
// `SCRIPT classpath` prints that class path, with Kafka Connect; only tables-backlog needs it, and names the release in KAFKA_VERSION.
// `start` takes a broker's heap in MiB from PEER_HEAP, and more lines of its server.properties from PEER_CONF.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/server/localcluster"
)

// Options select the workloads and say how to run them.
type Options struct {
	Script   string        // runs Apache Kafka; optional
	Binary   string        // of cpnode; empty builds it from this module
	Baseline string        // binary of an earlier release to compare with; optional
	Only     string        // comma-separated workloads; empty selects the default ones
	Quick    bool          // small sizes, as a smoke test
	Duration time.Duration // of a measured phase; 0 is the workload's default
	Profiles string        // directory for profiles; optional
	Objects  string        // directory for the bucket's objects
	Keep     bool          // keep the brokers' logs
	Serve    string        // space-separated extra flags of cpnode serve
	More     *Works        // offered beside the released workloads; optional, and set before AddFlags

	MirrorMaker string // its Java class path; optional
	Probes      string // regular expression that selects the probes of large-cluster; empty selects all

	// These options change the selected rows of the matrix.
	ProducerConfig []string // KEY=VALUE settings of the producers
	TopicConfig    []string // KEY=VALUE configs of the topic
	Producers      int      // how many of a row's 60 producers run; 0 is the row's default

	// The remaining options change the failover workloads.
	Kills        int      // trials of each scenario; 0 is the scenario's default
	ClientConfig []string // LIBRARY:KEY=VALUE settings of the clients
}

// AddFlags binds all options but Quick and Baseline to flags.
func (o *Options) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&o.Script, "kafka", "", "`script` that runs Apache Kafka and its tools: test/e2e/kafka/peer in a checkout")
	flags.StringVar(&o.Binary, "cpnode", "", "`binary` of the brokers (default: this cpnode, or one built from the checkout)")
	flags.StringVar(&o.Only, "only", "",
		"Kafka `workloads` to run, comma-separated\ndefault: "+o.workNames(false)+"\nothers: "+o.workNames(true))
	flags.DurationVar(&o.Duration, "for", 0, "length of each timed phase, instead of the workload's default")
	flags.StringVar(&o.Profiles, "profile", "", "`directory` for CPU and heap profiles of each broker in each measured phase")
	if o.More != nil {
		flags.StringVar(&o.MirrorMaker, "mirrormaker", "", "Java `classpath` of MirrorMaker 2, which migrate-copy then compares with")
		flags.StringArrayVar(&o.ProducerConfig, "producer-config", nil,
			"`KEY=VALUE` for the producers of the matrix, repeatable; franz-go and sarama accept only linger.ms")
		flags.StringArrayVar(&o.TopicConfig, "topic-config", nil, "`KEY=VALUE` for the topic of the matrix, repeatable")
		flags.IntVar(&o.Producers, "producers", 0,
			"run this `number` of the 60 producers in a row of the matrix, a multiple of 3 (default: as many as two cores can carry)")
		flags.StringVar(&o.Probes, "probes", "", "run only the probes of large-cluster whose names match this `regexp`")
		flags.IntVar(&o.Kills, "kills", 0, "`number` of trials in each scenario of failover (default: 10, and fewer for the variants)")
		flags.StringArrayVar(&o.ClientConfig, "client-config", nil,
			"`LIBRARY:KEY=VALUE` for the clients of failover, repeatable; LIBRARY is java, librdkafka, franz-go or sarama")
	}
	flags.StringVar(&o.Objects, "objects", "", "`directory` for the bucket's objects, up to 12 GB (default: shared memory, or the temporary directory)")
	flags.BoolVar(&o.Keep, "keep", false, "keep the brokers' logs")
	flags.StringVar(&o.Serve, "serve", "", "extra `flags` of cpnode serve, space-separated")
}

// Validate names the first invalid flag.
func (o Options) Validate() error {
	_, err := o.resolve()
	return err
}

func (o Options) resolve() (options, error) {
	if o.Duration != 0 && o.Duration < time.Second {
		return options{}, errors.New("--for must be at least 1s")
	}
	matrix := matrixOptions{producerConfig: o.ProducerConfig, topicConfig: o.TopicConfig, producers: o.Producers}
	failover := failoverOptions{kills: o.Kills, clientConfig: o.ClientConfig}
	if err := errors.Join(matrix.validate(), failover.validate()); err != nil {
		return options{}, err
	}
	probes, err := regexp.Compile(o.Probes)
	if err != nil {
		return options{}, fmt.Errorf("--probes: %w", err)
	}
	works, err := o.selectWorks()
	return options{
		kafka: o.Script, binary: o.Binary, baseline: o.Baseline, works: works, quick: o.Quick, duration: o.Duration,
		profiles: o.Profiles, objects: cmp.Or(o.Objects, objectsDirectory()), keep: o.Keep, flags: strings.Fields(o.Serve),
		mirrorMaker: o.MirrorMaker, matrix: matrix, failover: failover, probes: probes,
	}, err
}

// options are Options with their lists parsed and their defaults filled in.
type options struct {
	kafka    string // script that runs Apache Kafka
	binary   string // of cpnode
	baseline string // binary of an earlier release
	works    []work
	quick    bool
	duration time.Duration // of a measured phase; 0: the work's own
	profiles string        // directory
	objects  string        // directory
	keep     bool
	flags    []string // of cpnode serve

	mirrorMaker string // class path
	matrix      matrixOptions
	failover    failoverOptions
	probes      *regexp.Regexp
}

// Run measures the selected workloads and logs its progress to stderr. A failed workload does not stop
// the others: then both the report and an error are returned.
func Run(ctx context.Context, given Options) (*Report, error) {
	o, err := given.resolve()
	if err != nil {
		return nil, err
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the clients share the machine with the brokers
	dir, err := os.MkdirTemp("", "cpnode-bench-")
	if err != nil {
		return nil, err
	}
	if o.keep {
		defer fmt.Fprintln(os.Stderr, "logs are in", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	binary := filepath.Join(dir, "cpnode")
	if err := localcluster.Provide(ctx, o.binary, binary); err != nil {
		return nil, fmt.Errorf("providing cpnode: %w", err)
	}
	defer os.RemoveAll(binary)
	o.binary = binary
	return o.runWorks(ctx, dir)
}

func (o options) runWorks(ctx context.Context, dir string) (_ *Report, err error) {
	results := &table{quick: o.quick}
	r := &run{}
	defer func() {
		if r.warmKafka != nil { // the run was interrupted
			r.warmKafka.close()
		}
	}()
	for i, w := range o.works {
		if ctx.Err() != nil {
			break
		}
		r = &run{options: o, work: w, dir: filepath.Join(dir, w.name), table: results,
			warmKafka: r.warmKafka, leaveKafka: i+1 < len(o.works) && o.works[i+1].follows == w.name}
		if failed := r.execute(ctx); failed != nil { // the other works are measured all the same
			reason, _, _ := strings.Cut(failed.Error(), "\n")
			r.report("failed", strings.ReplaceAll(reason, "|", "/"), target{missed: true})
			err = errors.Join(err, fmt.Errorf("%s: %w", w.name, failed))
		}
	}
	return results.report(), errors.Join(err, ctx.Err())
}

// offered returns a new slice.
func (o Options) offered() []work {
	if o.More == nil {
		return slices.Clone(releasedWorks)
	}
	return slices.Concat(releasedWorks, o.More.list)
}

func (o Options) selectWorks() (selected []work, _ error) {
	works := o.offered()
	if o.Only == "" {
		return slices.DeleteFunc(works, func(w work) bool { return w.extra }), nil
	}
	for name := range strings.SplitSeq(o.Only, ",") {
		named := slices.DeleteFunc(slices.Clone(works), func(w work) bool { return w.name != name && w.set != name })
		if name == "" || len(named) == 0 {
			return nil, fmt.Errorf("--only: unknown work %q; choose from %s, %s", name, o.workNames(false), o.workNames(true))
		}
		for _, w := range named {
			if slices.ContainsFunc(selected, func(earlier work) bool { return earlier.name == w.name }) {
				return nil, fmt.Errorf("--only: %q is named twice", w.name)
			}
			if w.needsKafka && o.Script == "" {
				return nil, fmt.Errorf("--only: %s needs --kafka SCRIPT, which is test/e2e/kafka/peer in a checkout", w.name)
			}
			selected = append(selected, w)
		}
	}
	return selected, nil
}

func (o Options) workNames(extra bool) string {
	var names []string
	for _, w := range o.offered() {
		if w.extra != extra {
			continue
		}
		if set := w.set + " (all of " + w.set + "-*)"; w.set != "" && !slices.Contains(names, set) {
			names = append(names, set)
		}
		names = append(names, w.name)
	}
	return strings.Join(names, ", ")
}
