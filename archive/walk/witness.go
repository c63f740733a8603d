package walk

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// The witness should be as similar to the suspect as possible, so that a fault of the store would affect both objects. The search
// widens through three scopes:
//
//	scope        objects                              is searched if the scopes above have no witness, and
//	directory    those next to the suspect's key
//	family       those of the same cluster or table   the suspect is not throttled with its whole directory
//	store        the archive, and any other           the family is too small to tell, and access is not denied
//
// A policy that denies access to a whole family is a mistake in the configuration. Encryption keys change over time instead of by prefix,
// so after an encryption error all scopes are searched, but only for objects at least as new as the suspect. If no such object can be read,
// the store's current key is unavailable.

const (
	// In each scope, witnessTries candidates are tried. The candidates are chosen at random from the first witnessPage objects of a
	// listing.
	witnessPage, witnessTries = 1000, 8
	// A failure counts as affecting a whole scope once this many other objects have failed, and none has succeeded.
	widespread = 4
)

// newComparison fetches the suspect's metadata, and searches for a witness: first in the suspect's directory, then in the suspect's family,
// which is all objects of the same cluster or table, and last in the whole store. The search ends early if the failure appears to affect a
// whole directory or family, and so is not the suspect's own. With acceptsAnyWitness, the number of failing objects never ends the search.
// The result is false if there is no witness.
func newComparison(
	ctx context.Context, objects objectstore.Store, key string, cause objectstore.Cause, acceptsAnyWitness bool,
) (*comparison, bool) {
	c := &comparison{objects: objects, cause: cause}
	// Take the metadata from a listing if possible, because Ceph may also hang on a HEAD request for a corrupt object. Omitting the key's
	// last byte makes the listing start just before the key.
	neighbors, err := c.list(ctx, directoryOf(key), key[:max(len(key)-1, 0)])
	if at := slices.IndexFunc(neighbors, func(o objectstore.Object) bool { return o.Key == key }); at >= 0 {
		c.suspect = neighbors[at]
	} else if err == nil {
		c.suspect, err = c.stat(ctx, key)
		// If an object's metadata is corrupt, MinIO omits the object from listings, and fails every request for the object with 500.
		if causeOf(err) == objectstore.CauseUnavailable && cause == objectstore.CauseUnavailable {
			c.suspect = objectstore.Object{Key: key, Size: 1}
			err = nil
		}
	}
	if err != nil {
		return c, false
	}

	s := &witnessSearch{comparison: c, tried: map[string]bool{key: true}}
	isWidespread := func() bool { return s.failures >= widespread && !acceptsAnyWitness }
	if s.tryAmong(ctx, neighbors) || s.tryPrefix(ctx, directoryOf(key)) {
		return c, true
	}
	// Stores throttle by prefix, so a directory in which everything is throttled is not evidence of corruption.
	if cause == objectstore.CauseThrottled && isWidespread() {
		return c, false
	}
	if s.tryPrefix(ctx, familyOf(key)) {
		return c, true
	}
	// Encryption keys change over time rather than by prefix, so for an encryption error the search continues.
	isFaultOfFamily := cause == objectstore.CauseDenied || isWidespread()
	if isFaultOfFamily && cause != objectstore.CauseEncryption {
		return c, false
	}
	return c, s.tryPrefix(ctx, ops.ArchivePrefix) || s.tryPrefix(ctx, "")
}

func directoryOf(key string) string { return key[:strings.LastIndex(key, "/")+1] }

// familyOf returns the prefix of the cluster or the table to which a key belongs. For example, the result is "CLUSTER/" for the data object
// CLUSTER/merged/PROCESS/NUMBER, and TablesPrefix + "TABLE/" for a file in the table directory TABLE.
func familyOf(key string) string {
	rest := strings.TrimPrefix(key, TablesPrefix)
	return key[:len(key)-len(rest)+strings.Index(rest, "/")+1]
}

// list returns up to witnessPage objects under a prefix, whose keys are greater than after.
func (c *comparison) list(ctx context.Context, prefix, after string) (listed []objectstore.Object, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*quickLimit)
	defer cancel()
	err := c.objects.List(ctx, prefix, after, func(o objectstore.Object) bool {
		listed = append(listed, o)
		return len(listed) < witnessPage
	})
	return listed, err
}

func (c *comparison) stat(ctx context.Context, key string) (objectstore.Object, error) {
	ctx, cancel := context.WithTimeout(ctx, quickLimit)
	defer cancel()
	return c.objects.Stat(ctx, key)
}

// readWitness reads the witness the given number of times, and returns the first error.
func (c *comparison) readWitness(ctx context.Context, times int) error {
	// Stores throttle by prefix, so a witness in another directory does not rule out throttling. A HEAD request for the suspect does: a
	// throttling store rejects the HEAD request too, whereas MinIO reports throttling for a corrupt object's GET, but serves the HEAD.
	if c.cause == objectstore.CauseThrottled && directoryOf(c.witness.Key) != directoryOf(c.suspect.Key) {
		if _, err := c.stat(ctx, c.suspect.Key); err != nil {
			return err
		}
	}
	for range times {
		if err := c.probe(ctx, c.witness); err != nil {
			return err
		}
	}
	return nil
}

// probe reads the first bytes of a witness or a candidate, and fails if the read makes no progress for quickLimit.
func (c *comparison) probe(ctx context.Context, o objectstore.Object) error {
	return c.read(ctx, o.Key, span{0, c.probeSize(o)}, quickLimit)
}

type witnessSearch struct {
	*comparison
	tried    map[string]bool
	failures int // the candidates that have failed like the suspect
}

// tryPrefix searches for a witness among the objects under a prefix, and reports success.
func (s *witnessSearch) tryPrefix(ctx context.Context, prefix string) bool {
	listed, _ := s.list(ctx, prefix, "") // an error only reduces the number of candidates
	return s.tryAmong(ctx, listed)
}

// tryAmong searches for a witness among the listed objects, and reports success. The first candidate nearly always works, and is tried
// alone. The remaining candidates are tried concurrently, because they may hang too.
func (s *witnessSearch) tryAmong(ctx context.Context, listed []objectstore.Object) bool {
	candidates := s.candidates(listed)
	return len(candidates) > 0 && (s.try(ctx, candidates[:1]) || s.try(ctx, candidates[1:]))
}

// candidates selects up to witnessTries untried objects that could serve as the witness.
func (s *witnessSearch) candidates(listed []objectstore.Object) []objectstore.Object {
	isEncryptionError := s.cause == objectstore.CauseEncryption
	listed = slices.DeleteFunc(listed, func(o objectstore.Object) bool {
		// An object from before the suspect may use an earlier encryption key, and then proves nothing about the current key.
		mayHaveEarlierKey := isEncryptionError && o.ModifiedAt.Before(s.suspect.ModifiedAt)
		return s.tried[o.Key] || o.Size == 0 || o.IsArchived || mayHaveEarlierKey
	})
	rand.Shuffle(len(listed), func(i, j int) { listed[i], listed[j] = listed[j], listed[i] })
	if len(listed) > 1 {
		// Put the best candidate first: the newest object for an encryption error, and otherwise the object that allows the largest
		// probe.
		best := slices.MaxFunc(listed, func(a, b objectstore.Object) int {
			if isEncryptionError {
				return a.ModifiedAt.Compare(b.ModifiedAt)
			}
			return cmp.Compare(s.probeSize(a), s.probeSize(b))
		})
		listed[slices.Index(listed, best)] = listed[0]
		listed[0] = best
	}
	return listed[:min(len(listed), witnessTries)]
}

// try probes the candidates concurrently, and makes the largest readable candidate the witness. The result reports whether there is a
// witness. Candidates that fail like the suspect are counted in s.failures, from which newComparison recognizes a widespread failure.
func (s *witnessSearch) try(ctx context.Context, candidates []objectstore.Object) bool {
	errs := make([]error, len(candidates))
	var probes sync.WaitGroup
	for i, o := range candidates {
		s.tried[o.Key] = true
		probes.Go(func() { errs[i] = s.probe(ctx, o) })
	}
	probes.Wait()
	for i, o := range candidates {
		if errs[i] == nil && o.Size > s.witness.Size {
			s.witness = o
		} else if s.failsLikeOriginal(errs[i]) {
			s.failures++
		}
	}
	return s.witness.Key != ""
}
