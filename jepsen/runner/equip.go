package runner

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/nextrelease"
)

// needs reports whether any fault of the run needs something.
func (t *Testbed) needs(what nemesis.Needs) bool {
	return slices.ContainsFunc(t.plan.faults, func(f Fault) bool { return f.Needs&what != 0 })
}

// skipFaults drops the faults that need something, and says why.
func (t *Testbed) skipFaults(what nemesis.Needs, why string) {
	t.plan.faults = slices.DeleteFunc(t.plan.faults, func(f Fault) bool {
		lacking := f.Needs&what != 0
		if lacking {
			t.plan.impossible[f.Name] = why
			fmt.Fprintf(t.Out, "no faults of kind %s: %s\n", f.Name, why)
		}
		return lacking
	})
	must.Hold(len(t.plan.faults) > 0, "no kind of fault is left")
}

// provideBinaries leaves out the faults that the binaries do not allow.
func (t *Testbed) provideBinaries(ctx context.Context) {
	must.Do(localcluster.Provide(ctx, t.Options.Binary, t.Binary(), "-tags", cluster.FaultsTag))
	if !must.Get(cluster.HasFaults(t.Binary())) {
		t.skipFaults(nemesis.Hooks, "the binary was built without the tag "+cluster.FaultsTag)
	}
	if t.Options.Binary != "" {
		t.skipFaults(nemesis.NextRelease, "nothing is known of the release after --cpnode")
	}
	if t.needs(nemesis.NextRelease) {
		t.nemesis.Next = t.Path("next")
		must.Do(nextrelease.Build(ctx, t.nemesis.Next))
	}
}

// prepareForFaults gives a cluster that has not run yet what the faults need.
func (t *Testbed) prepareForFaults(c *localcluster.Cluster, dir string) {
	if t.needs(nemesis.LogPipes) {
		cluster.ReadLogs(c)
	}
	if t.needs(nemesis.Proxies) || t.plan.CutsLinks {
		must.Do(cluster.Interpose(c))
	}
	if t.Bucket == nil {
		t.skipFaults(nemesis.Doors, noBucket)
	}
	for _, n := range c.Nodes {
		if t.needs(nemesis.Doors) {
			t.OpenDoor(n)
		}
		if t.needs(nemesis.HangingDisks) {
			cluster.AllowHangs(n)
		}
	}
	if t.needs(nemesis.OwnDisk) {
		t.mountSmallDisk(c, dir)
	}
}

// OpenDoor gives a process that has not run yet its own way to the bucket, on which faults can act.
func (t *Testbed) OpenDoor(n *localcluster.Node) {
	door := must.Get(t.Bucket.OpenDoor(must.Get(loopback.FreeAddr())))
	t.Defer(door.Close)
	t.nemesis.Doors[n] = door
	n.StoreEndpoint = door.Endpoint()
}

func (t *Testbed) mountSmallDisk(c *localcluster.Cluster, dir string) {
	disk, err := nemesis.NewSmallDisk(t.Path(filepath.Join(dir, "small-disk")), c.Nodes[len(c.Nodes)-1])
	if err != nil {
		t.skipFaults(nemesis.OwnDisk, err.Error())
		return
	}
	t.disks[c] = disk
	t.Defer(disk.Close)
}
