// Package suite is the benchmark: one command line and one report for the control plane suite
// (bench/plane) and the Kafka port suite (bench/kafka). `cpnode bench` and `go run ./bench` both run it.
package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/bench/kafka"
	"github.com/cpnode/cpnode/bench/plane"
)

// The values of --suite.
const (
	Plane = "plane"
	Kafka = "kafka"
	All   = "all"
)

// Benchmark is a run as the command line describes it. Call AddFlags, parse them, then Resolve and Run.
type Benchmark struct {
	// Default is the suite that runs if no flag selects one.
	Default string
	// Self is the path of this program if it is cpnode, and otherwise empty.
	Self string
	// MoreWorks are offered beside the Kafka workloads of `cpnode bench`. It may be nil.
	MoreWorks *kafka.Works
	// BuildForPeer builds in dir the binaries that a comparison with a peer needs, and sets their paths in the options. It is nil
	// in cpnode, which must run without a checkout and without Go.
	BuildForPeer func(ctx context.Context, dir string, o *plane.Options) error

	suite      string
	quick      bool
	markdown   string
	baseline   string
	cpuProfile string
	plane      plane.Options
	kafka      kafka.Options

	planeFlags, kafkaFlags *pflag.FlagSet
}

// AddFlags adds the benchmark's flags.
func (b *Benchmark) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&b.suite, "suite", "", "what to measure: plane, kafka or all (default: the suites whose flags are given, else "+b.Default+")")
	flags.BoolVar(&b.quick, "quick", false, "small sizes and short measurements")
	flags.StringVar(&b.markdown, "markdown", "", "also write the report to this file, as Markdown")
	flags.StringVar(&b.baseline, "baseline", "",
		"`binary` of an earlier release, which takes turns with this one in the works on CPU and the commits beside etcd")
	flags.StringVar(&b.cpuProfile, "cpuprofile", "", "write a CPU profile of the run to this file")
	_ = flags.MarkHidden("cpuprofile") // fails only for an unknown flag

	b.plane = plane.DefaultOptions()
	o, own := &b.plane, pflag.NewFlagSet(Plane, pflag.ContinueOnError)
	own.StringSliceVar(&o.Work, "work", o.Work, "control plane workloads to run")
	own.StringVar(&o.Peer, "peer", "", "compare the control plane with this system: etcd")
	own.StringSliceVar(&o.PeerWork, "peer-work", o.PeerWork, "workloads to run with a peer")
	own.StringVar(&o.PeerBinary, "peer-binary", "", "`binary` of tools/etcdpeer (only go run ./bench builds one by default)")
	own.IntSliceVar(&o.Nodes, "nodes", o.Nodes, "cluster sizes, of 1 and 3")
	own.StringVar(&o.Sync, "sync", o.Sync, "state.sync of the nodes: "+strings.Join(plane.SyncModes(), ", ")+" (interval, plus always for commit)")
	own.DurationVar(&o.Duration, "duration", o.Duration, "length of each control plane measurement")
	own.StringVar(&o.Dir, "dir", "", "directory for the control plane's state (default: the temporary directory)")
	b.planeFlags, b.kafkaFlags = own, pflag.NewFlagSet(Kafka, pflag.ContinueOnError)
	b.kafka.More = b.MoreWorks
	b.kafka.AddFlags(b.kafkaFlags)
	flags.AddFlagSet(b.planeFlags)
	flags.AddFlagSet(b.kafkaFlags)
}

// Resolve fills in the defaults that depend on other flags. Its error is a usage error.
func (b *Benchmark) Resolve(args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q: select workloads with --work or --only", args[0])
	}
	if err := b.selectSuite(); err != nil {
		return err
	}
	if b.baseline != "" {
		if _, err := exec.LookPath(b.baseline); err != nil {
			return fmt.Errorf("--baseline must name a cpnode binary: %w", err)
		}
	}
	b.kafka.Baseline, b.plane.Baseline = b.baseline, b.baseline
	if b.quick {
		b.kafka.Quick, b.plane.Scale = true, plane.QuickScale()
		if !b.planeFlags.Changed("duration") {
			b.plane.Duration = plane.QuickDuration
		}
	}
	if b.plane.Peer != "" && !b.planeFlags.Changed("work") {
		b.plane.Work = nil
	}
	if err := b.plane.Validate(); err != nil {
		return fmt.Errorf("--%w", err)
	}
	if b.plane.Peer == "" && (b.planeFlags.Changed("peer-work") || b.plane.PeerBinary != "") {
		return errors.New("--peer-work and --peer-binary need --peer etcd")
	}
	if b.plane.RunsEtcd() && b.plane.PeerBinary == "" && b.BuildForPeer == nil {
		return errors.New("--peer etcd needs --peer-binary: build tools/etcdpeer in a checkout, or run `go run ./bench --peer etcd` there")
	}
	b.plane.Binary = b.Self
	b.kafka.Binary = cmp.Or(b.kafka.Binary, b.Self)
	return b.kafka.Validate()
}

func (b *Benchmark) selectSuite() error {
	planeFlag, kafkaFlag := anyChanged(b.planeFlags), anyChanged(b.kafkaFlags)
	switch {
	case !slices.Contains([]string{"", Plane, Kafka, All}, b.suite):
		return fmt.Errorf("--suite: unknown suite %q; choose from plane, kafka, all", b.suite)
	case b.suite == Plane && kafkaFlag != "", b.suite == Kafka && planeFlag != "":
		other := map[string]string{Plane: kafkaFlag, Kafka: planeFlag}[b.suite]
		return fmt.Errorf("--%s does not apply to --suite %s: remove it, or use --suite all", other, b.suite)
	case b.suite != "":
	case planeFlag != "" && kafkaFlag != "":
		b.suite = All
	case planeFlag != "":
		b.suite = Plane
	case kafkaFlag != "":
		b.suite = Kafka
	default:
		b.suite = b.Default
	}
	return nil
}

// anyChanged is the name of a flag that was given, or empty. Visit would miss them: another set parsed them.
func anyChanged(flags *pflag.FlagSet) (name string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			name = f.Name
		}
	})
	return name
}
