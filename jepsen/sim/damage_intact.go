package sim

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/must"
)

// This file has the faults under which downloads fail although all objects are intact.

// storeFaults affect all objects alike.
var storeFaults = []simbucket.Fault{
	{KeyDisabled: true}, {KeyDisabled: true}, {ReadsDenied: true}, {DownloadErrors: 1}, {DownloadErrors: 0.5}, {Throttling: 0.5},
	{CutAfterBytes: 100}, {CutAfterBytes: 2 << 10},
}

// storeFaultLength is several times what the leader needs to diagnose an object.
const storeFaultLength = 12 * time.Second

// failWholeStore gives all processes a fault of the bucket. The status must list no object, and the copy must stay restorable.
func (d *damage) failWholeStore(ctx context.Context) {
	suspects := d.stores().Choose(ctx, d.random)
	fault := oneOf(d.random, storeFaults...)
	d.say("the whole bucket has the fault %+v", fault)
	ends := []func(){d.mirror.from.Inject(fault)}
	for _, m := range d.inUse() {
		ends = append(ends, m.bucket.Load().Inject(fault))
	}
	d.report(ctx, suspects...)
	for end := time.Now().Add(storeFaultLength); time.Now().Before(end); must.Sleep(ctx, look) {
		_ = must.Try(func() { // the leader may change
			status := d.status(ctx)
			d.checkNothingIsListed(status)
			if len(status.Objects.Repairs) > 0 {
				d.fail("the leader has overwritten intact objects: %v", status.Objects.Repairs)
			}
		})
	}
	for _, end := range ends {
		end()
	}
	within(ctx, mendWithin, "the cluster does not serve after a fault of the bucket", func() {
		d.allReady()
		status := d.status(ctx).Scrub
		must.Hold(status.LagMs == 0 && status.Problem == "", "%+v", status)
	})
	d.reach(storeFaultIgnored)
}

// withholdObject makes an intact object inaccessible. The status must list it with that cause, and no repair may overwrite it.
func (d *damage) withholdObject(ctx context.Context) {
	candidates := d.stores().Choose(ctx, d.random)
	if len(candidates) == 0 {
		return
	}
	v := oneOf(d.random, candidates...)
	symptom := oneOf(d.random, simbucket.KeyUnavailable, simbucket.Archived)
	cause := objectstore.CauseArchived
	if symptom == simbucket.KeyUnavailable {
		cause = objectstore.CauseEncryption
	}
	d.say("%s is %s", v.Key, symptom)
	d.bucket.SetDefect(v.Key, simbucket.Defect{Symptom: symptom})
	within(ctx, scrubPeriod, "an inaccessible object is not listed with its cause", func() {
		d.report(ctx, v)
		must.Sleep(ctx, time.Second) // each look reads the metadata of all tables
		lost := d.status(ctx).Objects.Lost
		if slices.ContainsFunc(lost, func(o api.Damage) bool { return o.ObjectKey == v.Key && o.Cause == string(cause) }) {
			d.reach(inaccessibleListed)
		} else {
			must.Hold(!d.stores().IsNeeded(ctx, v), "%s is not among %v", v.Key, lost)
		}
	})
	must.Sleep(ctx, time.Second)
	d.runRepair(ctx)
	isUntouched := d.bucket.DefectOf(v.Key).Symptom == symptom
	must.Hold(isUntouched || d.bucket.WasDeleted(v.Key), "a repair has overwritten an object that is %s: %s", symptom, v.Key)
	d.bucket.SetDefect(v.Key, simbucket.Defect{})
	d.checkNoDamageInStatus(ctx)
}
