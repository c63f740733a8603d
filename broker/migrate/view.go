package migrate

import (
	"maps"
	"sync"
	"time"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/store"
)

// observationLifetime is how long an observation is kept that nothing renews.
const observationLifetime = 10 * time.Minute

// observation is what the leader last saw of a topic at the source. Its slice and map are replaced, never changed.
type observation struct {
	at         time.Time
	partitions []admin.Partition
	err        error
	stray      bool          // there is a record above the seal
	checked    map[int]int64 // by partition: there is no such record below this offset
}

// view is what the leader knows beyond the state. The next leader finds it out again.
type view struct {
	// mu guards the fields below. No other lock of this package is taken while it is held.
	mu           sync.Mutex
	observations map[store.TopicID]observation
	groups       []groupcopy.Group
	outcomes     map[job]error // of the latest steps that did not succeed
	fenceDoubtAt time.Time     // a request to set a fence that was sent before may still arrive
	liftedAt     time.Time     // of the latest fence
}

// begin forgets an earlier term. The leaders in between may have sent fences.
func (v *view) begin() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.observations = nil
	v.groups = nil
	v.fenceDoubtAt = time.Now()
}

func (v *view) observation(id store.TopicID) observation {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.observations[id]
}

func (v *view) setObservation(id store.TopicID, o observation) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.observations == nil {
		v.observations = map[store.TopicID]observation{}
	}
	v.observations[id] = o
}

func (v *view) forgetOld() {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.observations, func(_ store.TopicID, o observation) bool { return time.Since(o.at) > observationLifetime })
}

func (v *view) allGroups() []groupcopy.Group {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.groups
}

func (v *view) setGroups(groups []groupcopy.Group) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.groups = groups
}

func (v *view) outcome(j job) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.outcomes[j]
}

func (v *view) setOutcome(j job, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case err == nil:
		delete(v.outcomes, j)
	case v.outcomes == nil:
		v.outcomes = map[job]error{j: err}
	default:
		v.outcomes[j] = err
	}
}

func (v *view) doubtFence() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fenceDoubtAt = time.Now()
}

// fenceMayArrive reports whether a request to set a fence may still be on its way.
func (v *view) fenceMayArrive() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Since(v.fenceDoubtAt) < 2*admin.RequestTimeout
}

func (v *view) noteLift() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.liftedAt = time.Now()
}

// lateFenceTime is for how long after a lift, an election or a failed request a fence is put down to a late request.
const lateFenceTime = time.Minute

// fenceMayBeLate reports whether a fence that is seen now may be one that this cluster has asked for earlier.
func (v *view) fenceMayBeLate() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return min(time.Since(v.fenceDoubtAt), time.Since(v.liftedAt)) < lateFenceTime
}
