package scrub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// copyCheckInterval is how often the leader checks a working mirror copy. A failing copy is checked every pruneInterval.
const copyCheckInterval = 10 * time.Minute

// ErrNotCopy means that a location is not a mirror's copy of the cluster, so an object's absence there proves nothing.
var ErrNotCopy = errors.New("the location is not a mirror's copy of this cluster")

// CheckCopy verifies that a store is a mirror's copy of the cluster, by looking for the ownership claim that a mirror writes there for the
// cluster. The error is ErrNotCopy if there is no such claim, and the store's error if a request fails.
func CheckCopy(ctx context.Context, copied objectstore.Store, clusterID string) error {
	owners, err := archive.Owners(ctx, copied)
	if err != nil {
		return err
	}
	isCopy, err := archive.IsCopy(ctx, copied, owners, clusterID)
	if err == nil && !isCopy {
		return ErrNotCopy
	}
	return err
}

// checkCopy checks that the mirror copy is usable, records the result for the status, and schedules the next check. This reveals wrong
// credentials or a wrong prefix before an object is lost.
func (r *Repairer) checkCopy(ctx context.Context) {
	if r.Copy == nil {
		return
	}
	problem := r.describeCopyProblem(ctx)
	if ctx.Err() != nil {
		return
	}
	r.isCopyCheckDue = false
	r.checkAt = r.worker.Clock.Now().Add(copyCheckInterval)
	if problem != "" {
		r.checkAt = r.worker.Clock.Now().Add(pruneInterval)
	}
	earlier := r.copyProblem.Swap(&problem)
	wasWorking := earlier == nil || *earlier == ""
	if problem != "" && wasWorking {
		r.worker.Logger.Warn("the copy for automatic repair cannot be used; check repair.copy.url", "reason", problem)
	}
}

// describeCopyProblem returns the reason why the mirror copy is unusable, or "" if the copy works.
func (r *Repairer) describeCopyProblem(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := CheckCopy(ctx, r.Copy, r.ClusterID())
	if errors.Is(err, ErrNotCopy) {
		return err.Error()
	}
	return objectstore.Explain(err)
}

// LookUpCopy downloads an object from the mirror copy, and reports whether the copy has the object intact. GiveUp requests this look-up
// from the leader, to avoid discarding records that the copy can restore. Found means that the object is intact or inaccessible there.
// Missing means that the object is missing or corrupt there, or is not needed by the state. If neither is set, there is no copy, or the
// copy cannot be used. LookUpCopy is safe for concurrent use.
func (r *Repairer) LookUpCopy(ctx context.Context, key string) (*api.LookUpCopyResponse, error) {
	response := &api.LookUpCopyResponse{HasCopy: r.Copy != nil}
	if r.Copy == nil {
		return response, nil
	}
	select {
	// Only one look-up runs at a time, because each holds an object in memory.
	case r.lookUps <- struct{}{}:
		defer func() { <-r.lookUps }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	n, isNeeded, err := r.findNeed(ctx, key)
	if !isNeeded || err != nil {
		response.Missing = true
		return response, err
	}
	problem, err := walk.Place{Objects: r.Copy}.Read(ctx, r.Tables, n, &bytes.Buffer{})
	if err != nil {
		response.Problem = objectstore.Explain(err)
		return response, ctx.Err()
	}
	// An object's absence proves nothing unless the location really is a copy of this cluster.
	if problem.Kind == walk.Missing {
		response.Problem = r.describeCopyProblem(ctx)
	}
	if response.Problem == "" {
		response.Found = problem == (walk.Problem{}) || problem.IsInaccessible()
		response.Missing = !response.Found
		response.Problem = problem.Text
	}
	return response, nil
}

// copiedObject is the result of readCopy: either the verified content, or an obstacle, which explains why the object cannot be repaired
// from the copy.
type copiedObject struct {
	content  []byte
	obstacle string
	// isLost means that the object is missing or corrupt in the copy.
	isLost bool
}

// readCopy downloads a finding's object from the mirror copy, and verifies the content.
//
// Invariant: a repair uploads only bytes that have passed their own checksums. A repair replaces only an object that is missing, fails its
// checksums, or cannot be downloaded because of corruption in the store. The content of a key never changes, so a repair cannot make
// anything worse.
func (c *Cluster) readCopy(ctx context.Context, copied walk.Place, f Finding) (copiedObject, error) {
	var content bytes.Buffer
	problem, err := copied.Read(ctx, c.Tables, f.Need(), &content)
	switch {
	case err != nil:
		return copiedObject{}, fmt.Errorf("at the copy: %w", err)
	case problem != (walk.Problem{}):
		return copiedObject{obstacle: "its copy " + problem.Text, isLost: !problem.IsInaccessible()}, nil
	case f.IsInaccessible():
		return copiedObject{obstacle: "the object may be intact, so it is not overwritten; its copy is intact, " +
			"so make the object readable, or delete it and repair again"}, nil
	}
	return copiedObject{content: content.Bytes()}, nil
}

// replace uploads content from readCopy under the finding's key. An obstacle is returned if a retention policy forbids the upload.
func replace(ctx context.Context, target walk.Place, f Finding, content []byte) (obstacle string, _ error) {
	ctx, cancel := storestall.WithIdleTimeout(ctx, requestTimeout) // Ceph does not respond to any request for a corrupt object
	defer cancel()
	err := target.Put(ctx, f.ObjectKey, content)
	if walk.IsRetained(err) {
		return "the store's retention policy forbids replacing it", nil
	}
	return "", err
}
