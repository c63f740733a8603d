package storecheck

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/acceptance"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
)

// Command returns `cpnode store`.
func Command() *cobra.Command {
	return cli.Family("store", "Check the object store", checkCommand())
}

// Result is the output of `cpnode store check -o json`.
type Result struct {
	OK       bool           `json:"ok"`
	Requests []storeRequest `json:"requests"`
	Problem  string         `json:"problem,omitempty"`
	Warning  string         `json:"warning,omitempty"`
	Load     *storeLoaded   `json:"load,omitempty"`
	// UploadChecksum is absent for a local store, and if the test has no result.
	UploadChecksum storeprobe.ChecksumResult `json:"upload_checksum,omitempty"`

	slow         bool // the large object has timed out
	warningCodes []acceptance.WarningCode
}

// warn appends a message to Warning, unless the message is empty.
func (checked *Result) warn(code acceptance.WarningCode, message string) {
	if message != "" {
		checked.Warning = strings.TrimPrefix(checked.Warning+"; "+message, "; ")
		checked.warningCodes = append(checked.warningCodes, code)
	}
}

type storeRequest struct {
	Request   objectstore.Request `json:"request"`
	LatencyMs float64             `json:"latency_ms"`
	Cause     objectstore.Cause   `json:"cause,omitempty"`
	Problem   string              `json:"problem,omitempty"`
}

func checkCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "check",
		Short: "Put, get, list and delete a small object, and print the latencies",
		Long: `Tests the requests that a node needs against the object store, which is configured
as for serve. No running cluster is needed. The check also interrupts an overwrite,
which must leave the object intact. If a request fails, the object is corrupt, or
the bucket will expire objects, the command reports the cause and what to check,
and exits 1. It also sends an upload with a wrong checksum, and warns if the store
accepts it.

--load is a load test of a minute or two. Three local nodes ingest 10 MB/s,
compact, lose their disks and restore themselves, and every record is verified. The
test prints the expected latencies and cost. It uses its own prefix, so it is safe
alongside a running cluster, and deletes what it has written.

--acceptance takes about three minutes, and at most ten. After the load, the test
adds a table, kills the leader, and restores from the bucket. With a second
location it also runs the mirror, corrupts and repairs an object, and fails over.
It verifies every record after each step, and is as safe as --load. Its standard
output and its --report contain no credentials and no names of accounts, buckets or
hosts.`,
		Example: `  cpnode store check --config cpnode.yaml
  cpnode store check --object.store.url s3://records/prod --load
  cpnode store check --config cpnode.yaml --acceptance --copy s3://records-copy/prod --report report.json`,
	}
	config.AddObjectStoreFlags(c.Flags())
	format := output.AddFlag(c)
	load := c.Flags().Bool("load", false, "also produce, consume, compact and restore through local nodes")
	acceptance := addAcceptanceFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := acceptance.validate(cmd); err != nil {
			return err
		}
		l, err := settings.LoadStore(cmd)
		if err != nil {
			return err
		}
		if acceptance.isSet {
			return acceptance.run(cmd, l, format)
		}
		if *load {
			if err := checkSecretIsShared(l.ObjectSecretFile, "--load"); err != nil {
				return err
			}
		}
		checked, err := checkStore(cmd.Context(), l)
		if err != nil {
			return err
		}
		if *load && checked.OK {
			ctx, end := console.UntilUnattended(cmd.Context())
			defer end()
			console.SayThrough(cmd, nil, end) // a closed pipe must not end the process before it has cleaned up
			if err := checked.CheckLoad(ctx, l.Config, advertisedLoad, cmd.ErrOrStderr()); err != nil {
				return err
			}
			if left := checked.Load.Left; left != "" && (left != checked.Problem || ctx.Err() != nil) {
				output.Warn(cmd, left)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		return cli.Verdict(checked.OK, format.Print(cmd, checked, checked.print))
	}
	return c
}

// checkStore tries each request once.
func checkStore(ctx context.Context, l *config.Loaded) (*Result, error) {
	objects, err := settings.OpenLoadedStore(ctx, l)
	if objects == nil {
		return nil, err
	}
	defer objects.Close() //nolint:errcheck // the results are in
	if err != nil {
		return nil, errors.New("the object store cannot be opened: " + objectstore.Explain(err))
	}
	return checkOpenStore(ctx, objects), nil
}

func checkOpenStore(ctx context.Context, objects objectstore.Store) *Result {
	results := storeprobe.Probe(ctx, objects)
	hazards := objectstore.HazardsOf(objects)
	problem := cmp.Or(storeprobe.Problem(results), hazards.Expiration)
	var slow, untested string
	if problem == "" {
		problem, slow = CheckLarge(ctx, objects)
	}
	if problem == "" {
		problem, untested = CheckOverwrite(ctx, objects)
	}
	checked := &Result{OK: problem == "", Problem: problem, slow: slow != ""}
	checked.warn(acceptance.LargeObjectTimedOut, slow)
	checked.warn(acceptance.OverwriteUntested, untested)
	checked.warn(acceptance.KeepsVersions, hazards.Versioning)
	if checked.OK {
		var warning string
		checked.UploadChecksum, warning = checkChecksum(ctx, objects)
		code := acceptance.ChecksumUntested
		if checked.UploadChecksum == storeprobe.ChecksumUnverified {
			code = acceptance.ChecksumUnverified
		}
		checked.warn(code, warning)
	}
	for _, r := range results {
		checked.Requests = append(checked.Requests,
			storeRequest{r.Request, float64(r.Took.Microseconds()) / 1000, objectstore.CauseOf(r.Err), objectstore.Explain(r.Err)})
	}
	return checked
}

func (checked *Result) print(p *output.Printer) {
	for _, r := range checked.Requests {
		took := time.Duration(r.LatencyMs * float64(time.Millisecond))
		p.Row(strings.ToUpper(string(r.Request)), took.Round(10*time.Microsecond), cmp.Or(string(r.Cause), "ok"))
	}
	p.Table("REQUEST", "LATENCY", "RESULT")
	if checked.UploadChecksum == storeprobe.ChecksumVerified {
		p.Line("the store rejects an upload with a wrong checksum")
	}
	if checked.Load != nil {
		checked.Load.print(p)
	}
	if checked.Warning != "" {
		p.Line("warning: " + checked.Warning)
	}
	if !checked.slow || checked.Load != nil {
		p.Line(cmp.Or(checked.Problem, "the object store works"))
	}
}

// CheckLarge finds a proxy that passes only small bodies. A time-out is only a warning, since the operator's own link may be narrow.
func CheckLarge(ctx context.Context, objects objectstore.Store) (problem, warning string) {
	const cure = "data objects are that large, so check the link, and the size limit of any proxy"
	key := storeprobe.Prefix + rand.Text()
	defer storeprobe.Remove(ctx, objects, key)
	request := "PUT"
	err := storeprobe.Put(ctx, objects, key, storeprobe.LargeBytes, storeprobe.RequestTimeout)
	if err == nil {
		request = "GET"
		err = storeprobe.Verify(ctx, objects, key, storeprobe.LargeBytes, storeprobe.RequestTimeout)
	}
	switch {
	case err == nil:
		return "", ""
	case objectstore.CauseOf(err) == objectstore.CauseTimeout:
		return "", fmt.Sprintf("a %s of %d MiB timed out: %s", request, storeprobe.LargeBytes>>20, cure)
	}
	return fmt.Sprintf("a %s of %d MiB failed (%v): %s", request, storeprobe.LargeBytes>>20, err, cure), ""
}

// CheckOverwrite finds a store that writes uploads in place. A failed request proves nothing about that, so it is only a warning.
func CheckOverwrite(ctx context.Context, objects objectstore.Store) (problem, warning string) {
	err := storeprobe.BreakOffOverwrite(ctx, objects, storeprobe.Settle)
	switch {
	case err == nil:
		return "", ""
	case errors.Is(err, storeprobe.ErrNotAtomic):
		return err.Error() + ". Nodes retry and cancel uploads, so this store would lose acknowledged records: use a store that " +
			"replaces an object only when its upload is complete, such as SeaweedFS, versitygw or a file:// directory", ""
	}
	return "", "the test of an interrupted overwrite was inconclusive, so run the check again: " + objectstore.Explain(err)
}

// checkChecksum finds a store that accepts corrupt uploads. That is only a warning, because TLS also protects an upload.
func checkChecksum(ctx context.Context, objects objectstore.Store) (_ storeprobe.ChecksumResult, warning string) {
	result, err := storeprobe.SendWrongChecksum(ctx, objects)
	switch {
	case err != nil:
		warning = "the test of an upload with a wrong checksum was inconclusive, so run the check again: " + objectstore.Explain(err)
	case result == storeprobe.ChecksumUnverified:
		warning = "the store accepts a corrupt upload, so corruption in transit can lose acknowledged records: use " +
			"https, and on S3 set object.store.checksum to md5 and run the check again"
	}
	return result, warning
}
