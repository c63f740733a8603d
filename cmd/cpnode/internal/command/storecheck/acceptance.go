package storecheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/acceptance"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
)

// acceptanceFlags are --acceptance and the flags that depend on it.
type acceptanceFlags struct {
	isSet             bool
	copyURL, copyFile string
	reportFile        string
}

func addAcceptanceFlags(c *cobra.Command) *acceptanceFlags {
	var f acceptanceFlags
	flags := c.Flags()
	flags.BoolVar(&f.isSet, "acceptance", false, "run the acceptance test, which includes --load")
	flags.StringVar(&f.copyURL, "copy", "", "with --acceptance: URL of a second location, for the mirror, repair and failover")
	flags.StringVar(&f.copyFile, "copy-config", "", "with --acceptance: configuration file with the second location's object.store.* keys")
	flags.StringVar(&f.reportFile, "report", "", "with --acceptance: new file for a report without names or credentials")
	return &f
}

// validate rejects an empty value, which is usually an unset variable of a script, and would silently skip steps or the report.
func (f *acceptanceFlags) validate(cmd *cobra.Command) error {
	for _, name := range []string{"copy", "copy-config", "report"} {
		switch flag := cmd.Flags().Lookup(name); {
		case flag.Changed && !f.isSet:
			return cli.Usagef("--%s: needs --acceptance", name)
		case flag.Changed && flag.Value.String() == "":
			return cli.Usagef("--%s: is empty; give a value, or omit the flag", name)
		}
	}
	return nil
}

// loadCopy returns nil without a second location.
func (f *acceptanceFlags) loadCopy(cmd *cobra.Command) (*config.Config, error) {
	if f.copyURL == "" && f.copyFile == "" {
		return nil, nil
	}
	l, err := settings.LoadOtherStore(cmd, f.copyFile, f.copyURL)
	if err == nil {
		err = checkSecretIsShared(l.ObjectSecretFile, "--acceptance")
	}
	if err != nil {
		return nil, fmt.Errorf("the second location: %w", err)
	}
	return &l.Config, nil
}

// NewAcceptanceTest prepares a test of the object stores of two configurations, without a request. second may be nil. The caller
// calls closeStores after the test.
func NewAcceptanceTest(first config.Config, second *config.Config, w Workload) (t *acceptance.Test, closeStores func(), err error) {
	t = &acceptance.Test{Probe: probeForAcceptance, LoadBytesPerSecond: w.BytesPerSecond, LoadDuration: w.Duration, Program: cli.Program}
	if t.Store, err = acceptance.NewLocation(first, LoadPrefix); err != nil {
		return nil, nil, err
	}
	if second == nil {
		return t, t.Store.Close, nil
	}
	if t.Copy, err = acceptance.NewLocation(*second, LoadPrefix); err != nil {
		t.Store.Close()
		return nil, nil, fmt.Errorf("the second location: %w", err)
	}
	return t, func() {
		t.Store.Close()
		t.Copy.Close()
	}, nil
}

func probeForAcceptance(ctx context.Context, objects objectstore.Store) acceptance.ProbeResult {
	checked := checkOpenStore(ctx, objects)
	result := acceptance.ProbeResult{Problem: checked.Problem, Warning: checked.Warning, WarningCodes: checked.warningCodes}
	for _, r := range checked.Requests {
		result.Requests = append(result.Requests, acceptance.RequestReport{Request: r.Request, LatencyMs: r.LatencyMs, Cause: r.Cause})
	}
	return result
}

func (f *acceptanceFlags) run(cmd *cobra.Command, l *config.Loaded, format *output.Format) error {
	if err := checkSecretIsShared(l.ObjectSecretFile, "--acceptance"); err != nil {
		return err
	}
	second, err := f.loadCopy(cmd)
	if err != nil {
		return err
	}
	test, closeStores, err := NewAcceptanceTest(l.Config, second, advertisedLoad)
	if err != nil {
		return err
	}
	defer closeStores()
	if err := f.checkReportFile(); err != nil {
		return err
	}
	ctx, end := console.UntilUnattended(cmd.Context())
	defer end()
	console.SayThrough(cmd, nil, end) // a closed pipe must not end the process before it has cleaned up
	test.Progress = cmd.ErrOrStderr()
	outcome, err := test.Run(ctx)
	if err != nil {
		return err
	}
	if l.Tables.StoreURL != "" {
		outcome.Warn(acceptance.TableStoreUntested,
			"table.store.url was not tested: the table of the test was stored under the test's own prefix")
	}
	printDiagnostics(cmd, outcome)
	report := &outcome.Report
	err = errors.Join(f.writeReport(report), format.Print(cmd, report, func(p *output.Printer) { printReport(p, report) }))
	if err == nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return cli.Verdict(report.OK, err)
}

// checkReportFile finds a wrong path before the test, and not after it.
func (f *acceptanceFlags) checkReportFile() error {
	if f.reportFile == "" {
		return nil
	}
	file, err := f.createReportFile()
	if errors.Is(err, fs.ErrExist) {
		return cli.Usagef("--report: %s exists; remove it, or choose another name", f.reportFile)
	}
	if err != nil {
		return cli.Usagef("--report: %w", err)
	}
	return errors.Join(file.Close(), os.Remove(f.reportFile))
}

func (f *acceptanceFlags) createReportFile() (*os.File, error) {
	return os.OpenFile(f.reportFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
}

func (f *acceptanceFlags) writeReport(report *acceptance.Report) error {
	if f.reportFile == "" {
		return nil
	}
	file, err := f.createReportFile()
	if err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	return errors.Join(output.Indented(file).Encode(report), file.Close())
}
