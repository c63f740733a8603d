package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

func storeCommand() *cobra.Command {
	return family("store", "Check the object store", storeCheckCommand())
}

// storeChecked is the output of `cpnode store check -o json`.
type storeChecked struct {
	OK       bool           `json:"ok"`
	Requests []storeRequest `json:"requests"`
	Problem  string         `json:"problem,omitempty"`
	Warning  string         `json:"warning,omitempty"`
}

type storeRequest struct {
	Request   objectstore.Request `json:"request"`
	LatencyMs float64             `json:"latency_ms"`
	Cause     objectstore.Cause   `json:"cause,omitempty"`
	Problem   string              `json:"problem,omitempty"`
}

func storeCheckCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "check",
		Short: "Put, get, list and delete a small object, and print the latencies",
		Long: `Tries the requests that a node needs on the object store, which is configured as for serve.
It also tries one object of 4 MiB, and needs no running cluster. If a request fails, or the bucket
announces that it will expire the object, it says why and what to check, and exits 1.`,
		Example: "  cpnode store check --config cpnode.yaml\n  cpnode store check --object.store.url s3://records/prod/",
	}
	config.AddObjectStoreFlags(c.Flags())
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		objects, err := openStore(cmd)
		if objects == nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // the results are in
		if err != nil {
			return errors.New("the object store cannot be opened: " + objectstore.Explain(err))
		}
		results := storeprobe.Probe(cmd.Context(), objects)
		hazards := objectstore.HazardsOf(objects)
		problem := cmp.Or(storeprobe.Problem(results), hazards.Expiration)
		var slow string
		if problem == "" {
			problem, slow = checkLarge(cmd.Context(), objects)
		}
		checked := storeChecked{OK: problem == "", Problem: problem, Warning: cmp.Or(slow, hazards.Versioning)}
		for _, r := range results {
			checked.Requests = append(checked.Requests,
				storeRequest{r.Request, float64(r.Took.Microseconds()) / 1000, objectstore.CauseOf(r.Err), objectstore.Explain(r.Err)})
		}
		return verdict(checked.OK, output.print(cmd, checked, func(p *printer) {
			for _, r := range results {
				p.row(strings.ToUpper(string(r.Request)), r.Took.Round(10*time.Microsecond),
					cmp.Or(string(objectstore.CauseOf(r.Err)), "ok"))
			}
			p.table("REQUEST", "LATENCY", "RESULT")
			if checked.Warning != "" {
				p.line("warning: " + checked.Warning)
			}
			if slow == "" {
				p.line(cmp.Or(problem, "the object store works"))
			}
		}))
	}
	return c
}

// checkLarge finds a proxy that passes only small bodies. A time-out is only a warning, since the operator's own link may be narrow.
func checkLarge(ctx context.Context, objects objectstore.Store) (problem, warning string) {
	const cure = "objects of records are that large, so check the link, and the size limit of any proxy"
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
