// Command bench is `cpnode bench` for a checkout: it builds the brokers from source, offers more workloads,
// and runs the Kafka port suite by default.
//
//	go run ./bench [--kafka test/e2e/kafka/peer] [--only NAME,...] [--quick] [--profile DIR]
//
// --kafka compares with Apache Kafka. `--only speed` prints the table of the targets for speed, and each of its rows
// names the work that measures that row alone.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/bench/kafka"
	"github.com/cpnode/cpnode/bench/suite"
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
	b := suite.Benchmark{Default: suite.Kafka, MoreWorks: kafka.CheckoutWorks()}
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
