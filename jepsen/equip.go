package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
	"github.com/cpnode/cpnode/test/overlay"
)

func (r *running) binaryPath() string { return filepath.Join(r.dir, checker.BinaryFile) }

// provide makes the binaries. Kinds of faults that they do not allow are left out.
func (r *running) provide(ctx context.Context) {
	must.Do(localcluster.Provide(ctx, r.binary, r.binaryPath(), "-tags", cluster.FaultsTag))
	injects := must.Get(cluster.HasFaults(r.binaryPath()))
	for _, name := range []string{nemesis.KindCut, nemesis.KindMix, nemesis.KindSlow, nemesis.KindClock, nemesis.KindBoot} {
		if !injects {
			r.leaveOut(name, "the binary was built without the tag "+cluster.FaultsTag)
		}
	}
	if r.has(nemesis.KindUpgrade) && r.binary != "" {
		r.leaveOut(nemesis.KindUpgrade, "nothing is known of the release after --cpnode")
	}
	if !r.has(nemesis.KindUpgrade) {
		return
	}
	r.nemesis.Next = filepath.Join(r.dir, "next")
	provideNext(ctx, r.nemesis.Next)
}

// provideNext builds a release like this one of the next feature level.
func provideNext(ctx context.Context, target string) {
	dir := must.Get(os.MkdirTemp("", "next-"))
	defer os.RemoveAll(dir)
	root := must.Get(cluster.ModuleRoot(ctx))
	const line = "const FeatureLevel = %d\n"
	path := must.Get(overlay.Write(dir, "", overlay.Change{
		File: filepath.Join(root, "ops", "feature_level.go"),
		Old:  fmt.Sprintf(line, ops.FeatureLevel), New: fmt.Sprintf(line, ops.FeatureLevel+1),
	}))
	must.Do(localcluster.Provide(ctx, "", target, "-tags", cluster.FaultsTag, "-overlay", path))
}

// Pace of the workers. An object stays longer than a writer goes on trying to commit it:
// its key is fenced then.
var pace = []string{
	"--retention.enforcement.interval.ms", "1000",
	"--topic.purger.interval.ms", "1000", "--topic.purger.max.batches.per.cycle", "100",
	"--file.cleaner.interval.ms", "1000", "--file.cleaner.retention.period.ms", "10000",
}

// openStore gives the nodes a directory for objects, which their workers clean up.
func (r *running) openStore() {
	dir := filepath.Join(r.dir, checker.ObjectsDir)
	must.Do(os.Mkdir(dir, 0o700))
	r.store = must.Get(objectstore.OpenDirectory(dir))
	r.storeFlags = []string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", dir}
	r.cluster.Flags = slices.Concat(r.cluster.Flags, pace, r.storeFlags)
}

// equip gives the cluster, which has not run yet, what its faults and clients need. What
// that leaves behind is taken away by end, when no process is left.
func (r *running) equip(ctx context.Context) (end func() error) {
	end = func() error { return nil }
	if r.kafka {
		r.openBucket(ctx)
		r.openPorts()
	} else if r.objects {
		r.openStore()
	}
	if r.has(nemesis.KindSlow) {
		cluster.ReadLogs(r.cluster)
	}
	if r.has(nemesis.KindCut) || r.has(nemesis.KindMix) || r.has(nemesis.KindSlow) {
		must.Do(cluster.Interpose(r.cluster))
	}
	if r.has(nemesis.KindDisk) {
		nodes := r.cluster.Nodes
		disk, err := nemesis.NewSmallDisk(filepath.Join(r.dir, "small-disk"), nodes[len(nodes)-1])
		if err != nil {
			r.leaveOut(nemesis.KindDisk, err.Error())
		} else {
			r.nemesis.Disk, end = disk, disk.Close
		}
	}
	r.nemesis.Kinds = r.kinds
	must.Hold(len(r.kinds) > 0 || r.length == 0 && r.count == 0, "no kind of fault is left")
	return end
}

func (r *running) has(name string) bool { return slices.Contains(nemesis.Names(r.kinds), name) }

// leaveOut does without a kind of faults, and says why.
func (r *running) leaveOut(name, why string) {
	if r.has(name) {
		fmt.Fprintf(r.out, "no faults of kind %s: %s\n", name, why)
	}
	r.kinds = slices.DeleteFunc(slices.Clone(r.kinds), func(k nemesis.Kind) bool { return k.Name == name })
}
