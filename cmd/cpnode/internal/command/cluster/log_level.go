package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/loglevel"
)

// resetLevel is the argument that ends an override.
const resetLevel = "reset"

// processLogLevel is one row of the command's output.
type processLogLevel struct {
	Endpoint string `json:"endpoint"`
	api.LogLevel
}

func logLevelCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "log-level [LEVEL]",
		Short: "Show or temporarily change the log level of running processes",
		Long: `Changes the log level of each node or stateless broker in --endpoints, without a
restart. LEVEL is debug, info, warn, error, or reset. A process returns to its
log.level after the time in --for, or when it restarts. Without LEVEL, shows the
levels. A change requires the permission alter on the cluster.`,
		Example: `  cpnode cluster log-level debug --for 5m --endpoints http://cpnode-b:7480
  cpnode cluster log-level reset`,
		ValidArgs: []string{"debug", "info", "warn", "error", resetLevel},
	}
	duration := cli.Duration(c, "for", loglevel.DefaultDuration, "how long the level applies, at most 24h")
	f := connection.AddFlags(c)
	f.Attempt = connection.Patience // a process responds from memory
	c.RunE = func(cmd *cobra.Command, args []string) error {
		call, err := logLevelCall(args, *duration, cmd.Flags().Changed("for"))
		if err != nil {
			return err
		}
		config, err := f.ClientConfig(f.Patience)
		if err != nil {
			return err
		}
		client, err := api.NewClient(config)
		if err != nil {
			return err
		}
		defer client.Close()
		report, failures := callEachProcess(cmd.Context(), client, config.Endpoints, call)
		if len(report.Processes) > 0 {
			failures = append(failures, f.Output.Print(cmd, report, func(p *output.Printer) { printLogLevels(p, report.Processes) }))
		}
		return errors.Join(failures...)
	}
	return c
}

// logLevelReport is the output of `-o json`.
type logLevelReport struct {
	Processes  []processLogLevel `json:"processes"`
	Incomplete bool              `json:"incomplete,omitzero"`
	Failed     []string          `json:"failed_endpoints,omitzero"`
}

// callEachProcess calls all endpoints concurrently, so that a process that is down or frozen does not delay the others.
func callEachProcess(ctx context.Context, client *api.Client, endpoints []string, call logLevelCaller) (logLevelReport, []error) {
	levels := make([]*api.LogLevel, len(endpoints))
	errs := make([]error, len(endpoints))
	var calls sync.WaitGroup
	for i, endpoint := range endpoints {
		calls.Go(func() { levels[i], errs[i] = call(client, ctx, endpoint) })
	}
	calls.Wait()
	var report logLevelReport
	var failures []error
	for i, endpoint := range endpoints {
		if errs[i] != nil {
			report.Incomplete = true
			report.Failed = append(report.Failed, endpoint)
			failures = append(failures, fmt.Errorf("%s: %w", endpoint, errs[i]))
			continue
		}
		report.Processes = append(report.Processes, processLogLevel{endpoint, *levels[i]})
	}
	return report, failures
}

// logLevelCaller reads or changes the log level of the process at one endpoint.
type logLevelCaller func(client *api.Client, ctx context.Context, endpoint string) (*api.LogLevel, error)

// logLevelCall validates the arguments, and returns the call that they stand for.
func logLevelCall(args []string, duration time.Duration, hasDuration bool) (logLevelCaller, error) {
	var level string
	switch setsLevel := len(args) > 0 && args[0] != resetLevel; {
	case hasDuration && !setsLevel:
		return nil, cli.Usagef("--for: requires a LEVEL, such as debug")
	case len(args) == 0:
		return (*api.Client).LogLevel, nil
	case duration < time.Second || duration > loglevel.MaxDuration:
		return nil, cli.Usagef("--for: must be 1s to 24h; for a longer time, set log.level")
	case setsLevel:
		if _, err := loglevel.Parse(args[0]); err != nil {
			return nil, cli.Usagef("LEVEL: %v, or %s", err, resetLevel)
		}
		level = args[0]
	}
	return func(client *api.Client, ctx context.Context, endpoint string) (*api.LogLevel, error) {
		return client.SetLogLevel(ctx, endpoint, level, duration)
	}, nil
}

func printLogLevels(p *output.Printer, processes []processLogLevel) {
	for _, process := range processes {
		remaining := "-"
		if process.RemainingMs > 0 {
			remaining = (time.Duration(process.RemainingMs) * time.Millisecond).Round(time.Second).String()
		}
		p.Row(process.Endpoint, process.Level, process.Configured, remaining)
	}
	p.Table("ENDPOINT", "LEVEL", "CONFIGURED", "REMAINING")
}
