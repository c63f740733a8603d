package group

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/store"
)

// resolver resolves subscriptions to topics for one targetJob.
type resolver struct {
	*Coordinator
	// newer holds, by name, the topics in which members hold partitions that the catalog does not have yet.
	newer   map[string]catalog.Entry
	matches map[*pattern][]catalog.Entry
}

// confirm finds the topics in which members hold partitions that are missing from the catalog, which may lag. These topics are read from
// the control plane into r.newer, so that an outdated catalog does not cause a revocation.
func (r *resolver) confirm(ctx context.Context, members []jobMember) error {
	held := map[store.TopicID]int32{} // the minimum partition count that the assignments imply for each topic
	var names []string
	for i := range members {
		for t, partitions := range members[i].row.Assigned.Topics() {
			if held[t.ID] == 0 {
				names = append(names, t.Name)
			}
			held[t.ID] = max(held[t.ID], partitions[len(partitions)-1].Number+1)
		}
	}
	known, err := r.catalog.Named(ctx, names)
	if err != nil {
		return err
	}
	for _, e := range known {
		if e.Partitions >= held[e.ID] {
			delete(held, e.ID)
		}
	}
	r.newer = map[string]catalog.Entry{}
	for id := range held {
		e, err := r.catalog.Current(ctx, "", id)
		if err != nil {
			return err
		}
		if e.Topic != nil {
			r.newer[e.Name] = e
		}
	}
	return nil
}

// subscribed returns the topics that a member subscribes to by name, plus the topics that match the regular expression and that the member
// may describe.
func (r *resolver) subscribed(ctx context.Context, m *jobMember) ([]catalog.Entry, error) {
	found, err := r.catalog.Named(ctx, m.row.Topics)
	if err != nil {
		return nil, err
	}
	// The catalog may lag, so replace the entries of topics that were just read from the control plane.
	found = r.updated(found, func(name string) bool {
		_, named := slices.BinarySearch(m.row.Topics, name)
		return named
	})
	if m.pattern == nil {
		return found, nil
	}
	matched, err := r.matched(ctx, m.pattern)
	if r.config.Permissions == nil {
		return append(found, matched...), err
	}
	may := r.config.Permissions.MayDescribe(m.row.Viewer)
	for _, e := range matched {
		if may(e.Name) {
			found = append(found, e)
		}
	}
	return found, err
}

// matched returns all topics that match a pattern, and caches the result for the job.
func (r *resolver) matched(ctx context.Context, p *pattern) ([]catalog.Entry, error) {
	if found, ok := r.matches[p]; ok {
		return found, nil
	}
	all, err := r.catalog.All(ctx)
	if err != nil {
		return nil, err
	}
	var found []catalog.Entry
	// The catalog may lag, so updated replaces the entries of topics that were just read from the control plane.
	for _, e := range r.updated(slices.Clone(all), func(string) bool { return true }) {
		matches, err := p.Matches(ctx, e.Name)
		if err != nil {
			return nil, err
		}
		if matches {
			found = append(found, e)
		}
	}
	r.matches[p] = found
	return found, nil
}

// updated corrects entries from the catalog with r.newer, the topics that were just read from the control plane. These topics are removed
// from found, and their current entries are added if wanted returns true.
func (r *resolver) updated(found []catalog.Entry, wanted func(name string) bool) []catalog.Entry {
	found = slices.DeleteFunc(found, func(e catalog.Entry) bool { return r.newer[e.Name].Topic != nil })
	for name, e := range r.newer {
		if wanted(name) {
			found = append(found, e)
		}
	}
	return found
}

// lookUp reads the named topics from the control plane into known. A topic that does not exist gets an empty entry. The conversion of a
// classic group needs these entries, because classic members identify topics by name, and member rows identify topics by id.
func (c *Coordinator) lookUp(ctx context.Context, names []string, known map[string]catalog.Entry) (err error) {
	for _, name := range names {
		if name == "" {
			known[name] = catalog.Entry{}
		} else if known[name], err = c.catalog.Current(ctx, name, store.TopicID{}); err != nil {
			return err
		}
	}
	return nil
}
