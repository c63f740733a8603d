package storecheck

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/acceptance"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// LoadPrefix lies below the archive's prefix. A cluster with the same object.store.prefix takes nothing there for an orphan
// or a record, and reads only the parts of it that it knows.
const LoadPrefix = ops.ArchivePrefix + "load-checks/"

// Workload is what the producers of `store check --load` write.
type Workload struct {
	BytesPerSecond float64
	Duration       time.Duration
}

// advertisedLoad has the rate of the benchmark's bill, so that the two can be compared.
var advertisedLoad = Workload{BytesPerSecond: 10e6, Duration: 40 * time.Second}

// storeLoaded is what --load adds to the output of `cpnode store check -o json`.
type storeLoaded struct {
	Prefix string `json:"prefix"`
	demo.StoreReport
	// Left says why the prefix may still have objects.
	Left string `json:"left,omitempty"`
}

// checkSecretIsShared rejects a pipe, which only one process could read.
func checkSecretIsShared(path, flag string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return cli.Usagef("object.store.secret.key.file: must be a regular file with %s, because the nodes read it too", flag)
	}
	return nil
}

// CheckLoad runs the workload under a new prefix below that of c, and adds the result to checked.
func (checked *Result) CheckLoad(ctx context.Context, c config.Config, w Workload, progress io.Writer) error {
	c.ObjectStore.Prefix += LoadPrefix + rand.Text() + "/"
	c.ObjectStore.URL, c.ObjectStore.UntrimmedPrefix = "", "" // the other keys have what the URL implies
	objects, err := c.LazyObjectStore()
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // the results are in
	loaded := &storeLoaded{Prefix: c.ObjectStore.Prefix}
	check := demo.StoreCheck{
		Objects: objects, BytesPerSecond: w.BytesPerSecond, Duration: w.Duration, Progress: progress, Program: cli.Program,
	}
	for _, s := range settings.OfStore(c) {
		check.Flags = append(check.Flags, fmt.Sprintf("--%s=%s", s.Key, s.Value))
	}
	if c.ObjectSecretFile != "" {
		check.Flags = append(check.Flags, "--object.store.secret.key.file="+c.ObjectSecretFile)
	}

	fmt.Fprintf(progress, "The check writes about %s under %s, and deletes it at the end.\n",
		humanize.Bytes(w.storedBytes()), output.Printable(loaded.Prefix))
	loaded.StoreReport, err = check.Run(ctx)
	fmt.Fprintln(progress, "Deleting the objects of the check.")
	if err := check.CleanUp(ctx); err != nil {
		loaded.Left = fmt.Sprintf("%v; delete everything under %s", err, loaded.Prefix)
	} else if c.ObjectStore.Type == objectstore.TypeDirectory { // which keeps empty directories
		os.RemoveAll(filepath.Join(c.ObjectStore.Directory, filepath.FromSlash(loaded.Prefix)))
	}

	if err != nil {
		checked.Problem = err.Error()
	}
	checked.Problem = cmp.Or(checked.Problem, objectstore.HazardsOf(objects).Expiration, loaded.Left)
	checked.OK, checked.Load = checked.Problem == "", loaded
	if loaded.Produce != nil && !loaded.KeptUp(w.BytesPerSecond) {
		const queued = "records waited in a queue, so the produce latency includes more than the store's " +
			"latency: check this machine's CPU and its link to the store"
		checked.warn(acceptance.LoadQueued, queued)
	}
	return nil
}

// storedBytes counts the records twice, because merging copies them.
func (w Workload) storedBytes() uint64 { return uint64(2 * w.BytesPerSecond * w.Duration.Seconds()) }

func (l *storeLoaded) print(p *output.Printer) {
	ms := func(value float64) string { return fmt.Sprintf("%.1f ms", value) }
	for _, r := range l.Requests {
		name := strings.ToUpper(string(r.Request))
		if r.Request == objectstore.RequestPut || r.Request == objectstore.RequestGet {
			name += " of " + output.Size(demo.SampleBytes)
		}
		p.Row(name, r.Count, ms(r.P50Ms), ms(r.P99Ms))
	}
	if l.Produce != nil {
		p.Row("produce", l.Produce.Count, ms(l.Produce.P50Ms), ms(l.Produce.P99Ms))
	}
	if len(l.Requests) > 0 {
		p.Line("")
		p.Table("LOAD", "COUNT", "P50", "P99")
	}
	if b := l.Bill; b != nil {
		dollars := func(cents int64) string { return "$" + humanize.Comma((cents+50)/100) }
		p.Linef("\nA month of %s/s in three zones costs about %s at the list prices of AWS, excluding machines:",
			humanize.Bytes(uint64(l.BytesPerSecond)), dollars(b.Cents))
		p.Linef("  %s for %.1f PUTs and %.1f GETs a second", dollars(b.RequestCents), b.PutsPerSecond, b.GetsPerSecond)
		p.Linef("  %s to keep the records for %d days", dollars(b.StorageCents), demo.BillRetentionDays)
	}
	if l.ReplayBytesPerSecond > 0 {
		p.Linef("The restored cluster replayed all records at %s/s.", humanize.Bytes(uint64(l.ReplayBytesPerSecond)))
	}
	p.Line("")
}
