// Command bench is `cpnode bench` for a checkout: it builds the brokers from source, offers more workloads,
// and runs the Kafka port suite by default.
//
//	go run ./bench [--kafka test/e2e/kafka/peer] [--only NAME,...] [--quick] [--profile DIR]
//
// --peer etcd compares the control plane with etcd.
// --kafka compares with Apache Kafka.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/bench/kafka"
	"github.com/cpnode/cpnode/bench/plane"
	"github.com/cpnode/cpnode/bench/suite"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

func main() {
	store.ChildMain()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	b := suite.Benchmark{Default: suite.Kafka, MoreWorks: kafka.CheckoutWorks(), BuildForPeer: buildForPeer}
	b.AddFlags(pflag.CommandLine)
	pflag.Parse()
	if err := b.Resolve(pflag.Args()); err != nil {
		return err
	}
	report, err := b.Run(ctx, nil)
	if report == nil {
		return err
	}
	return errors.Join(err, report.WriteTable(os.Stdout))
}

// buildForPeer builds cpnode, and also etcd unless --peer-binary is given.
func buildForPeer(ctx context.Context, dir string, o *plane.Options) (err error) {
	if o.RunsEtcd() && o.PeerBinary == "" {
		if o.PeerBinary, err = plane.BuildEtcd(ctx, dir); err != nil {
			return err
		}
	}
	o.Binary = filepath.Join(dir, "cpnode")
	return localcluster.Provide(ctx, "", o.Binary)
}
