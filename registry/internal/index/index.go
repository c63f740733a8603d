package index

import (
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cpnode/cpnode/registry/internal/records"
)

// Index is the state that the records of a topic lead to.
type Index struct {
	mu        sync.RWMutex
	subjects  map[string][]*Version // by ascending version
	byID      map[int32][]*Version
	byGUID    map[string][]int32
	bySketch  map[uint64][]int32
	referrers map[target][]*Version
	configs   map[string]records.Config
	modes     map[string]records.Mode
	legacy    map[recordKey][]byte
	contexts  map[contextUse]bool
	usage     usage
	marker    records.Marker
	versions  int

	// sortedSubjects caches the keys of subjects, and is nil after they have changed. Readers fill it under mu's read lock.
	sortedSubjects atomic.Pointer[[]string]
}

// target is what a reference points to.
type target struct {
	subject string
	version int32
}

// contextUse is the id of a schema in another context, with a subject that has it there.
type contextUse struct {
	subject string
	id      int32
}

// recordKey is a decoded key.
type recordKey struct {
	kind records.Kind
	target
}

func keyOf(r *records.Record) recordKey { return recordKey{r.Kind, target{r.Subject, r.Version}} }

// New returns the index of an empty topic.
func New() *Index {
	return &Index{
		subjects: map[string][]*Version{}, byID: map[int32][]*Version{}, byGUID: map[string][]int32{}, bySketch: map[uint64][]int32{},
		referrers: map[target][]*Version{}, configs: map[string]records.Config{}, modes: map[string]records.Mode{},
		legacy: map[recordKey][]byte{}, contexts: map[contextUse]bool{}, usage: newUsage(),
	}
}

// Subjects returns the sorted names of the subjects with a prefix that have a version, even a soft-deleted one. The slice must not be
// changed.
func (x *Index) Subjects(prefix string) []string {
	x.mu.RLock()
	sorted := x.sortedSubjects.Load()
	if sorted == nil {
		sorted = new(slices.Sorted(maps.Keys(x.subjects)))
		x.sortedSubjects.Store(sorted)
	}
	x.mu.RUnlock()
	first, _ := slices.BinarySearch(*sorted, prefix)
	names := (*sorted)[first:]
	end := sort.Search(len(names), func(i int) bool { return !strings.HasPrefix(names[i], prefix) })
	return names[:end:end]
}

// Versions returns those of a subject in ascending order, with the soft-deleted ones. The caller owns the slice.
func (x *Index) Versions(subject string) []*Version {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Clone(x.subjects[subject])
}

// Version returns nil for a version that does not exist.
func (x *Index) Version(subject string, version int32) *Version {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if i, found := x.position(subject, version); found {
		return x.subjects[subject][i]
	}
	return nil
}

// ByID returns the versions that have a schema id, the oldest first. The slice must not be changed.
func (x *Index) ByID(id int32) []*Version {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.byID[id]
}

// HasID reports whether a version of a subject has a schema id, even a soft-deleted one.
func (x *Index) HasID(subject string, id int32) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	// Either list can be long: thousands of subjects share the schema "string".
	versions := x.byID[id]
	if ofSubject := x.subjects[subject]; len(ofSubject) < len(versions) {
		versions = ofSubject
	}
	return slices.ContainsFunc(versions, func(v *Version) bool { return v.ID == id && v.Subject == subject })
}

// IsInContext reports whether an id that comes with a subject means a schema of another context, which the index lacks.
func (x *Index) IsInContext(subject string, id int32) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.contexts[contextUse{subject, id}] && !slices.ContainsFunc(x.byID[id], func(v *Version) bool { return v.Subject == subject })
}

// IDsOf returns the ids of the schemas with a GUID. The slice must not be changed.
func (x *Index) IDsOf(guid string) []int32 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.byGUID[guid]
}

// Resembling returns one version for each id whose text may be another spelling of text.
func (x *Index) Resembling(typ, text string) (similar []*Version) {
	words := sketchOf(typ, text)
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, id := range x.bySketch[words] {
		similar = append(similar, x.byID[id][0])
	}
	return similar
}

// Referrers returns the versions that have a reference to v. The slice must not be changed.
func (x *Index) Referrers(v *Version) []*Version {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.referrers[target{v.Subject, v.Version}]
}

// Config returns what is set for a subject, or for records.Global.
func (x *Index) Config(subject string) (_ records.Config, isSet bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	config, isSet := x.configs[subject]
	return config, isSet
}

// Mode returns what is set for a subject, or for records.Global. It is empty if nothing is.
func (x *Index) Mode(subject string) records.Mode {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.modes[subject]
}

// LegacyKey returns the other spelling of a record's key that the topic has a value for, or nil.
func (x *Index) LegacyKey(r *records.Record) []byte {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.legacy[keyOf(r)]
}

// Marker returns the latest marker. Its MaxID also covers the schemas that other registries wrote.
func (x *Index) Marker() records.Marker {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.marker
}

// Len returns the number of versions, with the soft-deleted.
func (x *Index) Len() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.versions
}
