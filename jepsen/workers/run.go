package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// cycles is how many a worker needs for its part, so that a leader can be killed in
	// the middle: each waits an interval for the next.
	cycles = 7
	// minBatches are some for each cycle and kind of file.
	minBatches = 3 * perFile * cycles
)

// harness is one run.
type harness struct {
	options
	binary  string
	cluster *localcluster.Cluster
	client  *api.Client
	load    *load
	watch   *observer
	drained int64 // size of the largest state file that was seen until the topic was purged
	out     *report.Report
}

// run carries out the parts, and returns how many targets were missed. No process is
// left.
func run(ctx context.Context, o options, out io.Writer) (missed int, err error) {
	defer must.Catch(&err)
	h := &harness{options: o, binary: filepath.Join(o.dir, "cpnode"), out: report.New(out)}
	must.Do(localcluster.Provide(ctx, o.binary, h.binary))
	objects := openObjects(ctx, o.store, o.dir)
	defer func() { err = errors.Join(err, objects.close()) }()
	h.cluster = must.Get(localcluster.New(h.binary, o.dir, "a", "b", "c"))
	h.cluster.Flags = cluster.Judged
	defer h.cluster.Close()
	for _, n := range h.cluster.Nodes {
		n.Flags = append(append(n.Flags, objects.flags...), h.pace()...)
	}
	h.client = must.Get(h.cluster.Client())
	defer h.client.Close()
	h.load = newLoad(h.client, objects)
	for _, part := range []func(context.Context){h.fill, h.clean, h.refill, h.verify, h.orphans, h.check} {
		err := errors.Join(must.Try(func() { part(ctx) }), h.out.Flush())
		must.Hold(err == nil, "%w; see the logs in %s", err, o.dir)
	}
	return h.out.Missed(), nil
}

// pace gives each worker its part in as many cycles.
func (h *harness) pace() []string {
	ms := func(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
	share := func(work int) string { return strconv.Itoa((work + cycles - 1) / cycles) }
	return []string{
		"--topic.purger.interval.ms", ms(h.interval), "--topic.purger.max.batches.per.cycle", share(h.batches / 2),
		"--file.cleaner.interval.ms", ms(h.interval), "--file.cleaner.max.files.per.cycle", share(h.batches / perFile / 3),
		"--file.cleaner.retention.period.ms", ms(h.grace),
	}
}

// fill stores the batches, with the bytes of their objects.
func (h *harness) fill(ctx context.Context) {
	must.Do(h.cluster.Start(ctx))
	h.load.createTopics(ctx)
	began := time.Now()
	h.load.fill(ctx, h.batches/perFile, mixed)
	h.out.Title("Two topics share objects in a store of type %s", h.store)
	h.out.Fact("stored", "%d batches in %d objects of %d bytes, in %s",
		h.batches, h.batches/perFile, perFile*batchBytes, report.Short(time.Since(began)))
}

// clean deletes the one topic and waits until nothing is left of it, with a leader
// killed in the middle of each worker's part.
func (h *harness) clean(ctx context.Context) {
	commit := h.usualCommit(ctx)
	before := h.stateBytes()
	h.watch = h.observe(ctx)
	defer h.watch.close()
	began := time.Now()
	must.Get(h.client.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{gone}}))
	took := time.Since(began)
	remains := goneIsListed(ctx, h.client)
	must.Hold(remains, "the topic was gone when its deletion was answered")
	h.out.Title("The topic is deleted, the leader killed while it is purged, and the next while objects are deleted")
	h.out.Judged("delete-topics", fmt.Sprintf("%s, batches remain; a commit took %s", report.Short(took), report.Short(commit)),
		"one entry: at most 5 commits and 50 ms", took < 5*commit+50*time.Millisecond)
	h.killInTheMiddle(ctx)
	await(ctx, "nothing to be left of the topic", func() bool { return h.nothingIsLeft(ctx) })
	h.out.Fact("all gone", "after %s", report.Short(time.Since(began)))
	h.watch.close()
	h.reportWatch(before)
}

// usualCommit is the median of a few commits, one after the other.
func (h *harness) usualCommit(ctx context.Context) time.Duration {
	var all [9]time.Duration
	for i := range all {
		all[i] = h.load.file(ctx, onlyKept)
	}
	slices.Sort(all[:])
	return all[len(all)/2]
}

// killInTheMiddle kills the leader once it has purged something, and the next once that
// has deleted an object, and then starts both: while only one is left, nothing can go on.
func (h *harness) killInTheMiddle(ctx context.Context) {
	purging := h.killOnce(ctx, "cpnode_topic_purger_batches_total")
	remains := h.watch.goneIsListed(ctx)
	must.Hold(remains, "the purge was over before its leader was killed: give it longer, by --interval")
	h.out.Fact("killed", "%s while it purged; the next leader goes on", purging.ID)
	cleaning := h.killOnce(ctx, "cpnode_file_cleaner_objects_deleted_total")
	there := must.Get(h.load.objects.keys(ctx))
	left := h.load.doomed(there)
	must.Hold(left != 0, "all objects were deleted before the leader was killed: give it longer, by --interval")
	h.drained = h.watch.largest() // the purge is over: its last partition is what marks the files
	h.out.Fact("killed", "%s while it deleted objects; %d of about %d are left, and no majority", cleaning.ID, left, h.batches/perFile/3)
	must.Do(h.cluster.Start(ctx))
}

// killOnce kills the node that leads once this counter is above 0: of any node, since
// another may lead by now.
func (h *harness) killOnce(ctx context.Context, counter string) (leader *localcluster.Node) {
	await(ctx, counter+" to grow", func() bool {
		grown := false
		leader = nil
		for _, n := range h.cluster.Nodes {
			m := scrape(ctx, n)
			grown = grown || m[counter] > 0
			if m["cpnode_raft_leader"] == 1 {
				leader = n
			}
		}
		return grown && leader != nil
	})
	leader.Kill()
	return leader
}

// goneIsListed says whether a log is left of the deleted topic.
func goneIsListed(ctx context.Context, client *api.Client, options ...api.Option) bool {
	topics := must.Get(client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 10}, options...))
	return slices.ContainsFunc(topics.Topics, func(t ops.TopicInfo) bool { return t.TopicID == gone })
}

// nothingIsLeft: no log, and no file that waits for its object to be deleted.
func (h *harness) nothingIsLeft(ctx context.Context) bool {
	if goneIsListed(ctx, h.client) {
		return false
	}
	files := must.Get(h.client.ListFiles(ctx, &ops.ListFilesRequest{Limit: 1, State: "deleting"}))
	return len(files.Files) == 0 && files.Next == ""
}

// patience is how long anything may take that is waited for.
const patience = 5 * time.Minute

// await asks again and again until ok.
func await(ctx context.Context, what string, ok func() bool) {
	must.Do(localcluster.Within(ctx, patience, what, func() (bool, error) { return ok(), nil }))
}
