package runner

import (
	"flag"
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Options are the flags of a run, but for its selection of workloads and faults.
type Options struct {
	Length time.Duration // how long new faults begin; zero: Count decides
	Count  int           // of faults; negative: the workload's default
	Seed   uint64
	Binary string // of cpnode; empty: built from this module
	List   bool   // print the matrix of workloads and faults, and run nothing

	// The rest is for the workloads that name the flag in Workload.Flags.

	FranzGo    bool   // no clients in other languages
	Old        string // binary of an earlier release; empty: one version runs
	Store      string
	Nodes      int
	Operations int
	Objects    bool // clients with objects in a store, which the nodes delete
	Brokers    bool // brokers that switch topics over
	Kafka      bool // nodes serve Kafka's clients, and there are some
	Damage     bool // of their stored records, some are damaged
	Careless   bool // one of them sends what it should not

	SourceBrokers int
}

func (o *Options) define(flags *flag.FlagSet) {
	flags.DurationVar(&o.Length, "for", 0, "how long new faults begin; several workloads share this time, but each meets all its faults")
	flags.IntVar(&o.Count, "count", -1, "without --for: how many faults each workload meets; -1: the workload's default")
	flags.Uint64Var(&o.Seed, "seed", rand.Uint64N(1e9), "chooses the order and the nodes of faults; their times differ all the same")
	flags.StringVar(&o.Binary, "cpnode", "", "binary to run, of a build with the tag faults; built from this module when not given")
	flags.BoolVar(&o.List, "list", false, "print which workload would meet which fault, and run nothing")

	flags.BoolVar(&o.FranzGo, "franz-go", false, "leave out all Kafka clients but franz-go")
	flags.StringVar(&o.Old, "old", "", "binary of an earlier release, which some nodes and brokers run")
	flags.StringVar(&o.Store, "store", objectstore.TypeS3, "s3 for a simulated S3 endpoint, or directory")
	flags.IntVar(&o.Nodes, "nodes", 3, "nodes of the cluster")
	flags.IntVar(&o.SourceBrokers, "source-brokers", 3, "brokers of the Apache Kafka that topics are migrated from")
	flags.IntVar(&o.Operations, "ops", 0, "operations to record at least; 0: in proportion to the run's length")
	flags.BoolVar(&o.Objects, "objects", true, "with clients that have topics and objects of their own, which the nodes delete")
	flags.BoolVar(&o.Brokers, "brokers", true, "with brokers that switch topics over")
	flags.BoolVar(&o.Kafka, "kafka", true, "with producers, consumer groups and administrators that speak Kafka's protocol")
	flags.BoolVar(&o.Damage, "damage", true, "with --kafka: flip bits in stored objects, truncate and lose them, beside merging")
	flags.BoolVar(&o.Careless, "careless", true, "with --kafka: a client that sends invalid batches and text, and incomplete requests")
}

func (o *Options) validate() {
	must.Hold(o.Length >= 0 && o.Operations >= 0, "for and ops must be at least 0")
	must.Hold(o.Count >= -1, "count must be at least 0, or -1")
	must.Hold(o.SourceBrokers == 1 || o.SourceBrokers == 3, "source-brokers must be 1 or 3")
	must.Hold(o.Nodes >= 3 && o.Nodes <= 7, "nodes must be 3 to 7")
	must.Hold(o.Store == objectstore.TypeS3 || o.Store == objectstore.TypeDirectory, "store must be s3 or directory")
}
