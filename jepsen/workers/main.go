// Command workers shows that what a deleted topic held goes, and nothing else, on three
// real processes with a real object store, while the leader is killed in the middle.
//
//	go run ./jepsen/workers [--store directory|s3] [--batches 100000] DIR
//
// Two topics share objects whose bytes lie in the store; one topic is deleted. The
// leader is killed while the topic is purged, and the next one while objects are
// deleted. Then every batch of the other topic is found and its bytes compared, the
// store holds the objects that are referred to and no others, none went before its
// grace, and the state file has not grown. What the nodes' metrics said is printed.
//
// DIR must not exist yet; it is left with the nodes' logs and data, the objects and the
// binary. The exit code is 1 when a target is missed, or anything else is wrong.
package main

import (
	"context"
	"flag"
	"io"
	"time"

	"github.com/cpnode/cpnode/test/framework/command"
	"github.com/cpnode/cpnode/test/framework/must"
)

func main() { command.Main("workers", start) }

// options are what the command line says.
type options struct {
	dir      string
	binary   string // of cpnode; empty: built from this module
	store    string // directory or s3
	batches  int
	interval time.Duration // of purger and cleaner
	grace    time.Duration // between marking a file and deleting its object
	report   bool          // a missed target is no error
}

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	o := options{}
	flags := flag.NewFlagSet("workers", flag.ContinueOnError)
	flags.StringVar(&o.store, "store", storeDirectory, "where the objects lie: directory, or s3 for an S3 server process")
	flags.IntVar(&o.batches, "batches", 100_000, "batches to store, half of them in the topic that is deleted")
	flags.DurationVar(&o.interval, "interval", time.Second, "how often purger and cleaner work")
	flags.DurationVar(&o.grace, "grace", 5*time.Second, "how long a file has held no batch before its object may go")
	flags.BoolVar(&o.report, "report", false, "exit with 0 also when a target is missed")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run; built from this module when not given")
	must.Do(flags.Parse(args))
	must.Hold(o.store == storeDirectory || o.store == storeS3, "store must be %s or %s", storeDirectory, storeS3)
	must.Hold(o.batches >= minBatches, "batches must be at least %d", minBatches)
	must.Hold(o.interval >= time.Millisecond && o.grace >= time.Millisecond, "interval and grace must be at least 1ms")
	o.dir = must.Get(command.NewDir(flags))
	missed := must.Get(run(ctx, o, out))
	must.Hold(missed == 0 || o.report, "%d targets missed", missed)
	return nil
}
