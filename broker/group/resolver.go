package group

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/store"
)

// resolver finds the topics of subscriptions, for one job.
type resolver struct {
	*Coordinator
	// newer has the topics that members hold and that the catalog does not have yet, by name.
	newer   map[string]catalog.Entry
	matches map[*pattern][]catalog.Entry
}

// confirm asks the control plane about each held partition that the catalog lacks: its watch may lag.
func (r *resolver) confirm(ctx context.Context, members []jobMember) error {
	held := map[store.TopicID]int32{} // how many partitions each topic must have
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

// subscribed returns the topics that a member names, and those that its expression matches and it may describe.
func (r *resolver) subscribed(ctx context.Context, m *jobMember) ([]catalog.Entry, error) {
	found, err := r.catalog.Named(ctx, m.row.Topics)
	if err != nil {
		return nil, err
	}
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

func (r *resolver) matched(ctx context.Context, p *pattern) ([]catalog.Entry, error) {
	if found, ok := r.matches[p]; ok {
		return found, nil
	}
	all, err := r.catalog.All(ctx)
	if err != nil {
		return nil, err
	}
	var found []catalog.Entry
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

// updated puts the newer topics that are wanted in the place of the catalog's.
func (r *resolver) updated(found []catalog.Entry, wanted func(name string) bool) []catalog.Entry {
	found = slices.DeleteFunc(found, func(e catalog.Entry) bool { return r.newer[e.Name].Topic != nil })
	for name, e := range r.newer {
		if wanted(name) {
			found = append(found, e)
		}
	}
	return found
}

// lookUp adds the present topics of these names to known; one that does not exist is added as such.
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
