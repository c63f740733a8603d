package storehealth

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// An endpoint can be diverted to another bucket at any time. A replica has all the markers, so the only proof of a diversion is that the
// nodes cannot find an object that this process has just written. While the object stays missing, the process is isolated: uploads are
// rejected, and small rounds fail.

const (
	// A test repeats the look-up of an object that a node has missed, in case a cache is briefly out of date.
	lookUpAgainAfter = outlier.RoundEvery
	maxLookUps       = 3
)

// Plane is what a monitor needs of the control plane.
type Plane interface {
	LookUpObject(context.Context, *api.LookUpObjectRequest, ...api.Option) (*api.LookUpObjectResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
}

// sharing tests whether this process's uploads reach the nodes' bucket.
type sharing struct {
	objects objectstore.Store
	plane   Plane
	logger  *slog.Logger
	key     string        // the key of the test object, under this process's prefix
	due     chan struct{} // signaled to request a test
	changed func()        // called after each test
	audit   *uploadAudit

	mu        sync.Mutex
	isolation error // nil unless the last conclusive test found the object missing
	// dispute is set if the last test was inconclusive, but at least one node missed the object.
	dispute    string
	disputedAt time.Time
}

// check returns why the process is isolated, or nil.
func (s *sharing) check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isolation
}

// problem returns a message for operators about isolation or a recent dispute, or "". A dispute is a sharing test in which a node missed
// the object, but no majority agreed.
func (s *sharing) problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.isolation != nil:
		return s.isolation.Error()
	case time.Since(s.disputedAt) < degradedFor:
		return s.dispute
	}
	return ""
}

// noteUpload passes a successful upload to the audit, which looks for stranded objects. If the process became isolated while the upload was
// in flight, noteUpload returns an error instead, so that the records are not acknowledged.
func (s *sharing) noteUpload(key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isolation == nil {
		s.audit.noteUpload(key)
	}
	return s.isolation
}

// run performs the requested tests, one at a time, until ctx ends.
func (s *sharing) run(ctx context.Context) {
	for wake.Wait(ctx, s.due) == nil {
		if response := s.test(ctx); response != nil {
			s.record(response)
			s.changed()
		}
	}
}

// test runs a sharing test: the process uploads an object, and the nodes look it up. A miss is retried, in case a cache is briefly out of
// date. The result is nil if the process itself cannot write or read the object, a failure that the probe rounds detect.
func (s *sharing) test(ctx context.Context) (response *api.LookUpObjectResponse) {
	// The key is reused, so only the content distinguishes this object from an object that an earlier test left in the cluster's store.
	request := &api.LookUpObjectRequest{ObjectKey: s.key, Content: rand.Text(), CheckClaim: true}
	defer storeprobe.Remove(ctx, s.objects, s.key)
	if !s.write(ctx, request.Content) || !s.canRead(ctx, request.Content) {
		return nil
	}
	for lookUps := 1; ; lookUps++ {
		response = lookUp(ctx, s.plane, request)
		if response.Found || len(response.MissedBy) == 0 {
			return response
		}
		if !s.canRead(ctx, request.Content) { // the DELETE of an earlier test may have arrived late
			return nil
		}
		if lookUps == maxLookUps || sleep.For(ctx, lookUpAgainAfter) != nil {
			return response
		}
	}
}

// write uploads the sharing test's object with the given content, and reports success.
func (s *sharing) write(ctx context.Context, content string) bool {
	ctx, cancel := context.WithTimeout(ctx, outlier.Limit)
	defer cancel()
	return s.objects.Put(ctx, s.key, strings.NewReader(content), int64(len(content))) == nil
}

// canRead reports whether this process can read the sharing test's object with the given content. A node's miss proves nothing otherwise.
func (s *sharing) canRead(ctx context.Context, content string) bool {
	ctx, cancel := context.WithTimeout(ctx, outlier.Limit)
	defer cancel()
	found, err := storeprobe.Read(ctx, s.objects, s.key)
	return err == nil && found == content
}

// record applies the result of a sharing test. Isolation starts or ends only on a majority result; an inconclusive test leaves isolation
// unchanged. When isolation starts, the audit searches the latest uploads for stranded objects.
func (s *sharing) record(response *api.LookUpObjectResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	missedBy := "node " + strings.Join(response.MissedBy, " and node ")
	s.dispute = ""
	switch {
	case response.Found && s.isolation != nil:
		s.isolation = nil
		s.logger.Info("the nodes can find this process's uploads again")
	case response.Missing && s.isolation == nil:
		s.isolation = errors.New(missedBy + " cannot find what this process has just written, so it uploads nothing: " +
			"check whether its endpoint leads to a replica, or to another bucket")
		s.logger.Error("this process uses a different object store than the cluster", "reason", s.isolation)
		s.audit.beginSearch()
	case !response.Found && len(response.MissedBy) > 0:
		s.dispute = fmt.Sprintf("%s cannot find what this process has just written, and no majority of the nodes shows whose store is "+
			"the cluster's: check where the endpoints of both lead, and start the nodes that are down", missedBy)
		s.disputedAt = time.Now()
	}
}

// lookUp has the leader look up an object. The response is empty if the request fails.
func lookUp(ctx context.Context, plane Plane, r *api.LookUpObjectRequest) *api.LookUpObjectResponse {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout+outlier.RoundEvery)
	defer cancel()
	response, err := plane.LookUpObject(ctx, r)
	if err != nil {
		return &api.LookUpObjectResponse{}
	}
	return response
}
