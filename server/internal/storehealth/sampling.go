package storehealth

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// The nodes look up a sample of the real uploads. Sampling detects an endpoint that leads to a replica, and a path that acknowledges
// uploads but drops the objects. Otherwise only the consumers of other brokers would notice, and with MinIO's read forwarding even the
// consumers would not.

// These pauses keep the cost of sampling below 3 % of the bill. A stateless broker's pause is shorter, because the broker's first witness
// may use the same replica, and the broker must still leave service within outlier.MaxPause.
const (
	nodeSamplePause   = 6 * time.Second
	brokerSamplePause = 5 * time.Second
	maxSamplePause    = max(nodeSamplePause, brokerSamplePause)
)

// offerSample makes an upload the next sample, except that an archive object never displaces a data object, because the archiver can
// replace a missing object of the archive. The caller holds p.mu.
func (p *Path) offerSample(key string) {
	if ops.IsBrokerKey(key) || !ops.IsBrokerKey(p.nextSample) {
		p.nextSample = key
	}
	wake.One(p.uploaded)
}

// isSampling reports whether key is this process's latest sample. A node recognizes the look-up of its own upload in this way, and is then
// not chosen as the witness.
func (p *Path) isSampling(key string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return key == p.sample
}

// sampleUploads has the nodes look up the latest upload, with samplePause between samples, until ctx ends. p.uploaded signals that there is
// an upload to sample.
func (p *Path) sampleUploads(ctx context.Context) {
	for wake.Wait(ctx, p.uploaded) == nil {
		p.mu.Lock()
		if p.nextSample != "" { // otherwise the previous sample is repeated
			p.sample = p.nextSample
			p.nextSample = ""
		}
		key := p.sample
		p.mu.Unlock()
		p.lookUpSample(ctx, key)
		sleep.For(ctx, p.samplePause)
	}
}

// lookUpSample has the nodes look up an upload, and starts further checks if a node cannot find the object. A miss alone proves nothing,
// because the object may have been deleted on purpose. Found and Missing are majority results, and MissedBy lists each node that missed the
// object. A search has the nodes look up all the latest uploads.
func (p *Path) lookUpSample(ctx context.Context, key string) {
	response := lookUp(ctx, p.sharing.plane, &api.LookUpObjectRequest{ObjectKey: key})
	if response.Found {
		return
	}
	if len(response.MissedBy) > 0 {
		p.testSharing()
		if !response.Missing { // perhaps only the witness has listed, so have all nodes list
			response = lookUp(ctx, p.sharing.plane, &api.LookUpObjectRequest{ObjectKey: key, CheckClaim: true})
		}
	}
	switch {
	case response.Found:
		return
	case response.Missing: // the diversion may end before the test does
		p.sharing.audit.beginSearch()
	}
	if p.hasDropped(ctx, key) {
		p.noteMissingUpload()
	} else if !response.Missing { // no majority: retry, because this upload may be the last for a long time
		wake.One(p.uploaded)
	}
}

// hasDropped reports whether an uploaded object is missing from the process's own store. In that case, the path to the store may be
// acknowledging uploads but dropping the objects.
func (p *Path) hasDropped(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	_, err := p.objects.Stat(ctx, key)
	return errors.Is(err, objectstore.ErrNotFound)
}
