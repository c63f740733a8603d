package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/logging"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/tables"
)

// mirrorFlags are the command line of archive mirror, without the source's keys.
type mirrorFlags struct {
	target, targetFile      string
	window, interval, rate  string
	scratchDir, metricsAddr string
	once, readData, rebuild bool
	output                  *output.Format
}

func archiveMirrorCommand() *cobra.Command {
	var f mirrorFlags
	c := &cobra.Command{
		Use:   "mirror --target URL",
		Short: "Keep a copy of the cluster's object store in another region or account",
		Long: `Copies the archive, the objects and the tables of a cluster into another object store, in an
order that ensures that cpnode restore --from-bucket works on the copy at every moment. The
source is configured as for serve, and is only read. The command needs no connection to the
cluster.

The target must be empty at first. --target-config specifies a file with the target's
object.store.* keys, for another endpoint or other credentials. Use the same file to verify the
copy, and to restore it.

Merging rewrites each record two or three times. If the mirror runs in the copy's region, add
--rebuild: the mirror then builds merged objects from the copy, and downloads each record once.

The mirror survives outages of either store, and resumes when it is started again. The mirror
stops if the source no longer belongs to the same cluster, or if a cluster has claimed the copy.
With --metrics-addr the process then keeps running, so that its alert fires.`,
		Example: `  cpnode archive mirror --object.store.url s3://records/prod --target s3://records-copy/prod
  cpnode archive mirror --config source.yaml --target-config copy.yaml --rebuild --metrics-addr :7485
  cpnode archive mirror --config source.yaml --target file:///backup/prod --once`,
	}
	flags := c.Flags()
	flags.StringVar(&f.target, "target", "", "URL of the copy, in the form of object.store.url")
	flags.StringVar(&f.targetFile, "target-config", "", "configuration file with the object.store.* keys of the copy")
	flags.StringVar(&f.window, "window", "24h", "how long each state stays restorable in the copy")
	flags.StringVar(&f.interval, "interval", "2s", "how often to look for new segments")
	flags.StringVar(&f.rate, "rate", "", "maximum bytes per second for the initial copy, such as 50MB (default: no limit)")
	flags.BoolVar(&f.once, "once", false, "exit when the copy has caught up; exit 1 if objects are lost")
	flags.BoolVar(&f.readData, "read-data", false, "read the whole copy in each sweep, and copy corrupt objects again")
	flags.BoolVar(&f.rebuild, "rebuild", false, "build merged objects from the copy, to save transfer; use it in the copy's region")
	flags.StringVar(&f.scratchDir, "scratch-dir", "", "directory with free space for twice the "+
		"state plus 1 GiB (default: the temporary directory)")
	flags.StringVar(&f.metricsAddr, "metrics-addr", "", "host:port at which to serve /metrics, without TLS or authentication")
	config.AddObjectStoreFlags(flags)
	f.output = output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error { return f.run(cmd) }
	return c
}

func (f *mirrorFlags) parse() (c archive.MirrorConfig, err error) {
	c = archive.MirrorConfig{
		TableFiles: tables.EachSizedFile, CheckTableFile: tables.CheckFile,
		Once: f.once, ReadData: f.readData, Rebuild: f.rebuild, ScratchDir: f.scratchDir,
	}
	if f.target == "" && f.targetFile == "" {
		return c, cli.Usagef("--target or --target-config: is required")
	}
	const leastInterval = 10 * time.Millisecond
	if c.Interval, err = config.ParseDuration(f.interval); err != nil || c.Interval < leastInterval {
		return c, cli.Usagef("--interval: %q is not a duration of at least %s, such as 2s", f.interval, leastInterval)
	}
	if c.Window, err = config.ParseDuration(f.window); err != nil || c.Window < time.Second {
		return c, cli.Usagef("--window: %q is not a duration of at least 1s, such as 24h or 7d", f.window)
	}
	if f.rate == "" {
		return c, nil
	}
	if c.BytesPerSecond, err = config.ParseBytes(f.rate); err != nil || c.BytesPerSecond <= 0 {
		return c, cli.Usagef("--rate: %q is not a number of bytes for each second, such as 50MB", f.rate)
	}
	return c, nil
}

func (f *mirrorFlags) run(cmd *cobra.Command) error {
	c, err := f.parse()
	if err != nil {
		return err
	}
	stores, err := loadMirrorStores(cmd, f.targetFile, f.target)
	if err != nil {
		return err
	}
	c.Logger = logging.New(cmd.ErrOrStderr(), stores.source.Config)
	closeStores, err := stores.open(&c)
	if err != nil {
		return err
	}
	defer closeStores()
	if f.metricsAddr != "" {
		registry := prometheus.NewRegistry()
		c.Registerer = registry
		closeListener, err := serveMetrics(f.metricsAddr, registry, c.Logger)
		if err != nil {
			return err
		}
		defer closeListener()
	}
	report, err := archive.Mirror(cmd.Context(), c)
	switch {
	case f.once && err == nil:
		if report.HasEnded {
			output.Warn(cmd, "the source's cluster has ENDED, so the copy receives no more updates: mirror the cluster that replaces it")
		}
		return cli.Verdict(report.Lost == 0, f.output.Print(cmd, report, func(p *output.Printer) { printMirrored(p, report) }))
	case f.once:
	case errors.Is(err, context.Canceled): // that is how a service ends
		return nil
	case errors.Is(err, archive.ErrMirrorStopped) && f.metricsAddr != "":
		c.Logger.Error("the mirror has stopped", "reason", err)
		<-cmd.Context().Done()
		return nil
	}
	return err
}

func printMirrored(p *output.Printer, r archive.MirrorReport) {
	p.Linef("copied %s, %s", output.Counted(r.Objects, "object"), output.Size(r.Bytes))
	if r.RebuiltBytes > 0 {
		p.Linef("rebuilt %s from the copy instead of downloading", output.Size(r.RebuiltBytes))
	}
	p.Line("the copy has " + describePoint(archive.Point{ClusterID: r.ClusterID, Index: r.Index, TimeMs: r.TimeMs}))
	if r.Lost > 0 {
		p.Linef("it LACKS %s, which the source has lost or cannot serve: run `%s archive verify "+
			"--read-data` on the source, and compare its table.store.url",
			output.Counted(r.Lost, "object"), cli.Program)
	}
}

func serveMetrics(addr string, registry *prometheus.Registry, logger *slog.Logger) (closeListener func(), _ error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("--metrics-addr: %w", err)
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	const concurrentScrapes, timeout = 4, 10 * time.Second
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: concurrentScrapes}))
	server := &http.Server{Handler: routes, ReadTimeout: timeout, WriteTimeout: timeout}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	logger.Info("serving metrics", "addr", listener.Addr().String())
	return func() { _ = server.Close() }, nil
}
