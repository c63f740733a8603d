package index

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/registry/internal/records"
)

// Apply adds records in the order of the log. Readers see all of them or none.
func (x *Index) Apply(all []Entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range all {
		x.apply(&all[i])
		x.noteLegacyKey(&all[i].Record)
		x.usage.set(keyOf(&all[i].Record), Charge{all[i].Owner, all[i].Size()})
	}
}

func (x *Index) noteLegacyKey(r *records.Record) {
	switch {
	case r.LegacyKey == nil:
	case r.IsTombstone():
		delete(x.legacy, keyOf(r))
	default:
		x.legacy[keyOf(r)] = r.LegacyKey
	}
}

func (x *Index) apply(r *Entry) {
	switch {
	case r.version != nil:
		x.put(r.version)
	case r.usedID != 0:
		x.marker.MaxID = max(x.marker.MaxID, r.usedID)
		if r.inContextAs != "" {
			x.contexts[contextUse{r.inContextAs, r.usedID}] = true
		}
	case r.Kind == records.KindSchema:
		x.remove(r.Subject, r.Version)
	case r.Config != nil:
		x.configs[r.Subject] = *r.Config
	case r.Kind == records.KindConfig:
		delete(x.configs, r.Subject)
	case r.Mode != "":
		x.modes[r.Subject] = r.Mode
	case r.Kind == records.KindMode:
		delete(x.modes, r.Subject)
	case r.Kind == records.KindDeleteSubject:
		x.softDelete(r.Subject, r.Version)
	case r.Kind == records.KindClearSubject:
		x.clearDeleted(r.Subject)
	case r.Marker != nil:
		maxID := max(x.marker.MaxID, r.Marker.MaxID)
		x.marker = *r.Marker
		x.marker.MaxID = maxID
	}
}

func (x *Index) position(subject string, version int32) (int, bool) {
	return slices.BinarySearchFunc(x.subjects[subject], version, func(v *Version, n int32) int { return cmp.Compare(v.Version, n) })
}

func (x *Index) put(v *Version) {
	x.share(v)
	if x.subjects[v.Subject] == nil {
		x.sortedSubjects.Store(nil)
	}
	if i, found := x.position(v.Subject, v.Version); found {
		x.unlink(x.subjects[v.Subject][i])
		x.subjects[v.Subject][i] = v
	} else {
		x.subjects[v.Subject] = slices.Insert(x.subjects[v.Subject], i, v)
	}
	x.link(v)
	x.marker.MaxID = max(x.marker.MaxID, v.ID)
}

// share keeps one copy of a text that several subjects have.
func (x *Index) share(v *Version) {
	if same := x.byID[v.ID]; len(same) > 0 && same[0].Text == v.Text && same[0].Type == v.Type {
		v.Text, v.Digests = same[0].Text, same[0].Digests
		v.Names = same[0].Names
	}
}

func (x *Index) remove(subject string, version int32) {
	i, found := x.position(subject, version)
	if !found {
		return
	}
	x.unlink(x.subjects[subject][i])
	x.usage.set(recordKey{records.KindSchema, target{subject, version}}, Charge{})
	x.subjects[subject] = slices.Delete(x.subjects[subject], i, i+1)
	if len(x.subjects[subject]) == 0 {
		delete(x.subjects, subject)
		x.sortedSubjects.Store(nil)
	}
}

func (x *Index) link(v *Version) {
	if len(x.byID[v.ID]) == 0 {
		x.linkContent(v)
	}
	add(x.byID, v.ID, v)
	for _, r := range v.References {
		add(x.referrers, target{r.Subject, r.Version}, v)
	}
	x.versions++
}

// linkContent is for the first version of an id, which stands for the others.
func (x *Index) linkContent(v *Version) {
	add(x.byGUID, v.GUID, v.ID)
	add(x.bySketch, v.sketch, v.ID)
}

func (x *Index) unlink(v *Version) {
	first := x.byID[v.ID][0] == v
	drop(x.byID, v.ID, v)
	if first {
		drop(x.byGUID, v.GUID, v.ID)
		drop(x.bySketch, v.sketch, v.ID)
	}
	if rest := x.byID[v.ID]; first && len(rest) > 0 {
		x.linkContent(rest[0])
	}
	for _, r := range v.References {
		drop(x.referrers, target{r.Subject, r.Version}, v)
	}
	x.versions--
}

func (x *Index) softDelete(subject string, upTo int32) {
	for _, v := range x.subjects[subject] {
		if v.Version <= upTo && !v.Deleted {
			deleted := *v
			deleted.Deleted = true
			x.put(&deleted)
		}
	}
}

// clearDeleted removes soft-deleted versions, as Confluent's registry does when it enters IMPORT mode.
func (x *Index) clearDeleted(only string) {
	for subject, versions := range x.subjects {
		if only != records.Global && subject != only {
			continue
		}
		for _, v := range slices.Clone(versions) {
			if v.Deleted {
				x.remove(subject, v.Version)
			}
		}
	}
}

// add and drop leave the elements of earlier slices as they are, since readers may hold those.
func add[K, V comparable](m map[K][]V, key K, value V) { m[key] = append(m[key], value) }

func drop[K, V comparable](m map[K][]V, key K, value V) {
	m[key] = slices.DeleteFunc(slices.Clone(m[key]), func(v V) bool { return v == value })
	if len(m[key]) == 0 {
		delete(m, key)
	}
}
