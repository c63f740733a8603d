// Package storeprobe tries each kind of request once on an object store, for `cpnode store check` and for the
// monitor of a running node.
package storeprobe

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Prefix lies below the archive's prefix, where no release takes a probe for an orphan.
const Prefix = ops.ArchivePrefix + "probes/"

// RequestTimeout leaves time to report a store that hangs within 30 s.
const RequestTimeout = 8 * time.Second

// Result is the outcome of one request of a probe.
type Result struct {
	Request objectstore.Request
	Took    time.Duration
	Err     error
}

// Probe puts a small object, gets it, lists it and deletes it. If the put fails, the other requests are tried on the
// missing key, so that each missing permission shows. It ends early if the store does not respond.
func Probe(ctx context.Context, objects objectstore.Store) (results []Result) {
	p := probe{objects: objects, key: Prefix + rand.Text(), content: rand.Text()}
	for _, step := range []struct {
		request objectstore.Request
		run     func(context.Context) error
	}{{objectstore.RequestPut, p.put}, {objectstore.RequestGet, p.get},
		{objectstore.RequestList, p.list}, {objectstore.RequestDelete, p.delete}} {
		bounded, cancel := context.WithTimeout(ctx, RequestTimeout)
		began := time.Now()
		err := step.run(bounded)
		cancel()
		results = append(results, Result{step.request, time.Since(began), err})
		if cause := objectstore.CauseOf(err); !p.stored && (cause == objectstore.CauseTimeout || cause == objectstore.CauseUnreachable) {
			break
		}
	}
	return results
}

// Problem is one line about the requests that failed: which, why, and what to check. It is empty if none did.
func Problem(results []Result) string {
	var failed []string
	var first error
	for _, r := range results {
		if r.Err != nil {
			failed, first = append(failed, strings.ToUpper(string(r.Request))), cmp.Or(first, r.Err)
		}
	}
	if first == nil {
		return ""
	}
	return strings.Join(failed, ", ") + " failed: " + objectstore.Explain(first)
}

type probe struct {
	objects      objectstore.Store
	key, content string
	stored       bool
}

func (p *probe) put(ctx context.Context) error {
	err := p.objects.Put(ctx, p.key, strings.NewReader(p.content), int64(len(p.content)))
	p.stored = err == nil
	return err
}

func (p *probe) get(ctx context.Context) error {
	content, err := Read(ctx, p.objects, p.key)
	switch {
	case !p.stored && errors.Is(err, objectstore.ErrNotFound):
		return nil
	case p.stored && (errors.Is(err, objectstore.ErrNotFound) || err == nil && content != p.content):
		return inconsistent("an object that was just put cannot be read back")
	}
	return err
}

func (p *probe) list(ctx context.Context) error {
	listed := false
	err := p.objects.List(ctx, p.key, "", func(o objectstore.Object) bool {
		listed = o.Key == p.key
		return false
	})
	if err == nil && p.stored && !listed {
		return inconsistent("an object that was just put is not listed")
	}
	return err
}

func (p *probe) delete(ctx context.Context) error { return p.objects.Delete(ctx, []string{p.key})[0] }

func inconsistent(what string) error {
	return &objectstore.Error{Cause: objectstore.CauseUnknown, Err: errors.New(what),
		Check: "that the store has read-after-write consistency, and that no cache is in front of it"}
}

// Read returns the start of a probe or a marker.
func Read(ctx context.Context, objects objectstore.Store, key string) (string, error) {
	const maxBytes = 256
	body, err := objects.Get(ctx, key)
	if err != nil {
		return "", err
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, maxBytes))
	return string(content), err
}
