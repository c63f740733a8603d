package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/test/framework/must"
)

// grown says whether a state file of so many bytes is larger than it may be, and by how
// much: while rows are taken, pages of the old state are kept until the new one is
// synced.
func grown(before, now int64) (target string, met bool) {
	const most, slack = 1.1, 1 << 20
	return fmt.Sprintf("at most %gx and 1 MiB (%.2fx)", most, float64(now)/float64(before)), float64(now) <= most*float64(before)+slack
}

// reportWatch prints what was seen from beside, and judges it. before is the state
// file's size before the topic was deleted.
func (h *harness) reportWatch(before int64) {
	o := h.watch
	story(h.out, o.samples)
	h.out.Title("Judged from beside")
	must.Do(o.failed)
	if len(o.tooEarly) > 0 {
		must.Fail("%d objects were deleted before the grace of their file had passed, the first: %s", len(o.tooEarly), o.tooEarly[0])
	}
	must.Hold(o.judged != 0, "no object was seen to go whose mark was known: nothing is said of the grace")
	h.out.Fact("grace", "none of %d objects went within %s of its mark", o.judged, h.grace)
	target, met := grown(before, h.drained)
	h.out.Judged("state file",
		fmt.Sprintf("%s before, at most %s while it was drained", megabytes(before), megabytes(h.drained)), target, met)
	h.out.Fact("after the nodes were started", "at most %s", megabytes(o.largest()))
}

// stateBytes is the size of the largest state file.
func (h *harness) stateBytes() (bytes int64) {
	for _, n := range h.cluster.Nodes {
		if info, err := os.Stat(filepath.Join(n.Dir, "state.db")); err == nil {
			bytes = max(bytes, info.Size())
		}
	}
	return bytes
}

// refill stores as many batches as went, which the pages that they left have room for.
func (h *harness) refill(ctx context.Context) {
	before := h.stateBytes()
	h.load.fill(ctx, h.batches/2/perFile, onlyKept)
	must.Get(h.cluster.Settle(ctx))
	after := h.stateBytes()
	target, met := grown(before, after)
	h.out.Judged("as many batches stored again",
		fmt.Sprintf("%s before, %s after: free pages are used", megabytes(before), megabytes(after)), target, met)
}

// verify reads all that is to be there.
func (h *harness) verify(ctx context.Context) {
	batches := h.load.verify(ctx)
	h.out.Fact("the other topic", "%d batches found, the bytes of their %d objects compared", batches, len(h.load.keep))
	h.out.Fact("the store", "holds these objects and no other")
	h.load.verifyStore(ctx)
}

// orphans has the command line look into the store, before and after an object turned up
// that nobody committed.
func (h *harness) orphans(ctx context.Context) {
	const stranger = "wal/stranger"
	out, err := h.checkObjects(ctx)
	must.Hold(err == nil, "check --objects: %w: %s", err, out)
	must.Do(h.load.objects.Put(ctx, stranger, strings.NewReader("x"), 1))
	out, err = h.checkObjects(ctx)
	exit, ok := errors.AsType[*exec.ExitError](err)
	must.Hold(ok && exit.ExitCode() == 1 && strings.Contains(out, stranger), "check --objects did not find the orphan: %w: %s", err, out)
	out, err = h.checkObjects(ctx, "--delete", "--yes")
	must.Hold(err == nil, "check --objects --delete: %w: %s", err, out)
	h.out.Fact("check --objects", "clean; one object put beside: found, deleted")
	h.load.verifyStore(ctx)
}

func (h *harness) checkObjects(ctx context.Context, more ...string) (string, error) {
	args := append([]string{"check", "--objects", "--older-than", "0s", "--endpoints", strings.Join(h.cluster.URLs(), ",")},
		h.load.objects.flags...)
	out, err := exec.CommandContext(ctx, h.binary, append(args, more...)...).CombinedOutput()
	return string(out), err
}

// check stops the nodes and lets cpnode check their files.
func (h *harness) check(ctx context.Context) {
	must.Do(h.cluster.StopAlike(ctx))
	h.out.Title("Files of the stopped nodes")
	digests := map[string]bool{}
	for _, n := range h.cluster.Nodes {
		c := must.Get(h.cluster.Check(ctx, n))
		must.Hold(c.Clean, "the files of node %s are damaged: %s", n.ID, c.Answer)
		digests[c.Digest] = true
		h.out.Fact("node "+n.ID, "clean, %d batches, digest %s", c.Batches, c.Digest)
	}
	must.Hold(len(digests) == 1, "the nodes have %d digests", len(digests))
}
