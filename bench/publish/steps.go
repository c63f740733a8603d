package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/bench/kafka"
	"github.com/cpnode/cpnode/bench/largecluster"
	"github.com/cpnode/cpnode/bench/plane"
)

// step measures some cells of the page.
type step struct {
	name    string
	measure func(context.Context) ([]page.Cell, error)
}

// setup is what all steps share.
type setup struct {
	dir    string // for temporary files
	binary string // of cpnode
	quick  bool
}

// publishedProbes are the probes of the large cluster that appear on the page.
var publishedProbes = []string{
	largecluster.ApplyProbe, "cpnode topic list", largecluster.GroupListProbe, "POST /ui/api/get-overview",
	"Kafka Metadata of all topics", "Kafka Metadata of one topic", "Kafka DescribeConfigs of all topics",
	"Kafka ListOffsets of all partitions", "Kafka OffsetFetch of all groups",
}

// workloads returns the options of each Kafka workload, in the order of the page's rows.
func workloads() (all []kafka.Options) {
	for _, client := range []string{"java", "librdkafka", "librdkafka-idempotent", "franz-go", "sarama"} {
		for _, producers := range []string{"3", "3-keys", "60-keys"} {
			all = append(all, kafka.Options{Only: "matrix-" + client + "-" + producers})
		}
	}
	var probes []string
	for _, name := range publishedProbes {
		probes = append(probes, "^"+regexp.QuoteMeta(name)+"$")
	}
	return append(all, []kafka.Options{
		{Only: "bill"},
		{Only: "low-latency"},
		{Only: "tail-fast"},
		{Only: "tail-wide"},
		{Only: "java-defaults"},
		{Only: "java"},
		{Only: "replay-one"},
		{Only: "failover-follower", Kills: 5},
		{Only: "failover-leader", Kills: 5},
		{Only: "failover-stateless", Kills: 5},
		{Only: "failover-bucket", Kills: 4},
		{Only: "failover-kafka", Kills: 3},
		{Only: "failover-silent", Kills: 1},
		{Only: "failover-silent-tuned", Kills: 1},
		{Only: "tables-backlog"},
		{Only: "tables-json"},
		{Only: "tables-memory"},
		{Only: "mirror-download"},
		{Only: "mirror-live"},
		{Only: "large-cluster", Probes: strings.Join(probes, "|")},
	}...)
}

func (s setup) steps() (steps []step) {
	for _, options := range workloads() {
		options = s.complete(options)
		steps = append(steps, step{options.Only, func(ctx context.Context) ([]page.Cell, error) {
			report, err := kafka.Run(ctx, options)
			if err != nil {
				return nil, err
			}
			return report.Cells, checkMeasured(report.Cells)
		}})
	}
	steps = append(steps, step{"etcd", s.compareWithEtcd})
	if !s.quick {
		for i := range steps {
			steps[i] = steps[i].undisturbed(readMachineCPU)
		}
	}
	return steps
}

// checkMeasured rejects a figure that a workload could not measure, such as a p99 of records that did not all arrive.
func checkMeasured(cells []page.Cell) error {
	for _, cell := range cells {
		if strings.Contains(cell.Text, "n/a") || strings.Contains(cell.Text, "NaN") {
			return fmt.Errorf("the row %q of the table %q has no figure in the column %q", cell.Row, cell.Table, cell.Column)
		}
	}
	return nil
}

// complete adds the options that all workloads share.
func (s setup) complete(options kafka.Options) kafka.Options {
	options.Script = "test/e2e/kafka/peer"
	options.More = kafka.CheckoutWorks()
	options.Binary = s.binary
	if s.quick {
		options.Quick = true
		options.Kills = min(options.Kills, 1)
	}
	return options
}

// compareWithEtcd also describes the machine, which the control plane's report includes.
func (s setup) compareWithEtcd(ctx context.Context) (cells []page.Cell, err error) {
	options := plane.DefaultOptions()
	options.Work = nil
	options.Peer = plane.PeerEtcd
	options.PeerWork = []string{"commits", "reads"}
	options.Binary = s.binary
	if s.quick {
		options.Duration = plane.QuickDuration
	}
	if options.PeerBinary, err = plane.BuildEtcd(ctx, s.dir); err != nil {
		return nil, err
	}
	report, err := plane.Run(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}

	for _, line := range report.Lines {
		cells = append(cells,
			page.Cell{Table: page.ControlPlane, Row: line.Setup, Column: "cpnode", Text: humanize.Comma(int64(line.Rate))},
			page.Cell{Table: page.ControlPlane, Row: line.Setup, Column: "etcd", Text: humanize.Comma(int64(line.Floor.Rate))})
	}
	m := report.Machine
	machine := fmt.Sprintf("%d cores of %s, %s, %s", m.Cores, m.CPU, m.Memory, m.FileSystem)
	return append(cells, describeRun("machine", machine), describeRun("Go", m.Go)), nil
}

func describeRun(row, text string) page.Cell {
	return page.Cell{Table: page.RunDescription, Row: row, Column: "value", Text: text}
}
