// Package spoil damages random objects and files of tables in a cluster's bucket or in its copy, and judges their repair. It finds out
// what the cluster needs with a reader of its own, and not by the product's walk.
package spoil

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// The findings. Package seeded looks for these words.
const (
	NotFound    = "the scrub has not found the damage"
	NotRepaired = "an object is not as it was written"
	CopyDiffers = "the copy differs from its source"
	BadRepair   = "a repair has uploaded corrupt bytes"
	Recreated   = "a repair has recreated a deleted object"
)

// Plane is the control plane of the cluster.
type Plane interface {
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
	ListTables(context.Context, *ops.ListTablesRequest, ...api.Option) (*ops.ListTablesResponse, error)
}

// Stores are a cluster's bucket and its copy, without faults.
type Stores struct {
	Plane        Plane
	Source, Copy objectstore.Store
}

// Victim is a damaged object or file.
type Victim struct {
	Key, How string
	IsInCopy bool
	sound    []byte
}

func (v Victim) String() string {
	if v.IsInCopy {
		return v.Key + " is " + v.How + " in the copy"
	}
	return v.Key + " is " + v.How
}

const tablesPrefix = tables.DefaultPrefix + "/"

// neededObjects returns the keys of the data objects that have rows.
func (s Stores) neededObjects(ctx context.Context) (keys []string) {
	request := &ops.ListFilesRequest{State: "uploaded"}
	for more := true; more; more = request.After != "" {
		page := must.Get(s.Plane.ListFiles(ctx, request))
		for _, f := range page.Files {
			keys = append(keys, f.ObjectKey)
		}
		request.After = page.Next
	}
	return keys
}

// needed returns the keys of the objects, and then those of each table.
func (s Stores) needed(ctx context.Context) [][]string {
	groups := [][]string{s.neededObjects(ctx)}
	for _, t := range must.Get(s.Plane.ListTables(ctx, &ops.ListTablesRequest{})).Tables {
		if t.Version == 0 || t.PurgeAt != 0 {
			continue
		}
		folder := tablerows.Open(objectstore.WithPrefix(s.Source, tablesPrefix), t.Folder)
		files := must.Get(folder.Needs(ctx, must.Get(folder.Load(ctx, t.Metadata))))
		files[t.Metadata] = true
		var keys []string
		for _, file := range slices.Sorted(maps.Keys(files)) {
			keys = append(keys, tablesPrefix+t.Folder+"/"+file)
		}
		groups = append(groups, keys)
	}
	return groups
}

// Choose returns a few objects, and one file of each table, since a damaged one can hide others. Both stores have them, and it fails if
// any that they both have differs.
func (s Stores) Choose(ctx context.Context, random *rand.Rand) (victims []Victim) {
	for i, keys := range s.needed(ctx) {
		var candidates []Victim
		for _, key := range keys {
			own := read(ctx, s.Source, key)
			copied := read(ctx, s.Copy, key)
			if own != nil && copied != nil {
				must.Hold(bytes.Equal(own, copied), "%s: %s", CopyDiffers, key)
				candidates = append(candidates, Victim{Key: key, sound: own})
			}
		}
		random.Shuffle(len(candidates), func(a, b int) { candidates[a], candidates[b] = candidates[b], candidates[a] })
		count := 1
		if i == 0 {
			count = 4
		}
		victims = append(victims, candidates[:min(len(candidates), count)]...)
	}
	for i := range victims {
		victims[i].How = []string{Flipped, "cut", "deleted"}[random.IntN(3)]
		victims[i].IsInCopy = random.IntN(3) == 0
	}
	return victims
}

func (s Stores) storeOf(v Victim) objectstore.Store {
	if v.IsInCopy {
		return s.Copy
	}
	return s.Source
}

// Size is that of the intact object.
func (v Victim) Size() int64 { return int64(len(v.sound)) }

// Flipped is the How of a victim in which one byte is changed.
const Flipped = "flipped"

// Spoil corrupts a victim. It returns the position of the changed byte of a flipped one.
func (s Stores) Spoil(ctx context.Context, random *rand.Rand, v Victim) (position int64) {
	content := slices.Clone(v.sound)
	switch v.How {
	case "deleted":
		must.Do(s.storeOf(v).Delete(ctx, []string{v.Key})[0])
		return 0
	case "cut":
		content = content[:random.IntN(len(content))]
	default:
		position = flip(random, v.Key, content)
	}
	must.Do(s.storeOf(v).Put(ctx, v.Key, bytes.NewReader(content), int64(len(content))))
	return position
}

// firstChecked is the first byte of a record batch that its checksum covers.
const firstChecked = 21

// flip spares the bytes that mean nothing, and that no checksum covers: the offset and the leader epoch of a stored record batch, which
// a broker overwrites, and the header of a compressed file.
func flip(random *rand.Rand, key string, content []byte) (position int64) {
	end := len(content)
	if ops.IsBrokerKey(key) {
		first, _, _ := recordbatch.Cut(content)
		end = len(first)
	}
	position = int64(firstChecked + random.IntN(end-firstChecked))
	content[position] ^= 0xff
	return position
}

// Restore puts a victim back as it was written.
func (s Stores) Restore(ctx context.Context, v Victim) {
	must.Do(s.storeOf(v).Put(ctx, v.Key, bytes.NewReader(v.sound), v.Size()))
}

// IsIntact reports whether a victim's store has it as it was written.
func (s Stores) IsIntact(ctx context.Context, v Victim) bool {
	return bytes.Equal(read(ctx, s.storeOf(v), v.Key), v.sound)
}

// IsNeeded reports whether the cluster still needs a victim that has not been corrupted.
func (s Stores) IsNeeded(ctx context.Context, v Victim) bool {
	return slices.Contains(slices.Concat(s.needed(ctx)...), v.Key)
}

// Unmended returns the victims in one of the stores that the cluster still needs, and that are not as they were written.
func (s Stores) Unmended(ctx context.Context, victims []Victim, isInCopy bool) (left []Victim) {
	undamaged := s
	undamaged.Source = asWritten{s.Source, victims}
	needed := slices.Concat(undamaged.needed(ctx)...)
	for _, v := range victims {
		isInQuestion := v.IsInCopy == isInCopy && slices.Contains(needed, v.Key)
		if isInQuestion && !s.IsIntact(ctx, v) {
			left = append(left, v)
		}
	}
	return left
}

// asWritten is a store in which the victims are sound.
type asWritten struct {
	objectstore.Store
	victims []Victim
}

func (s asWritten) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if at := slices.IndexFunc(s.victims, func(v Victim) bool { return v.Key == key }); at >= 0 {
		return io.NopCloser(bytes.NewReader(s.victims[at].sound)), nil
	}
	return s.Store.Get(ctx, key)
}

// Unfound returns the victims in the source that the scrub's note in that store does not name.
func (s Stores) Unfound(ctx context.Context, victims []Victim, cluster string) []Victim {
	note := read(ctx, s.Source, ops.ArchivePrefix+"scrub/"+cluster)
	return slices.DeleteFunc(s.Unmended(ctx, victims, false), func(v Victim) bool { return bytes.Contains(note, []byte(`_key":"`+v.Key)) })
}

// FlipFirstDownloads returns a store in which the first download of each object and each file of a table is damaged on its way.
func FlipFirstDownloads(objects objectstore.Store, seed uint64) objectstore.Store {
	return &flipping{Store: objects, random: rand.New(rand.NewPCG(seed, 0)), seen: map[string]bool{}}
}

type flipping struct {
	objectstore.Store
	mu     sync.Mutex
	random *rand.Rand
	seen   map[string]bool
}

func (s *flipping) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key)
	hasRecords := ops.IsBrokerKey(key) || strings.HasPrefix(key, tablesPrefix)
	if err != nil || !hasRecords {
		return body, err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _, isWhole := recordbatch.Cut(content)
	isFlippable := isWhole || (!ops.IsBrokerKey(key) && len(content) > recordbatch.HeaderBytes)
	if isFlippable && !s.seen[key] {
		s.seen[key] = true
		flip(s.random, key, content)
	}
	return io.NopCloser(bytes.NewReader(content)), err
}

// FillRange passes ranged reads on. Otherwise they would become whole downloads.
func (s *flipping) FillRange(ctx context.Context, key string, from int64, into []byte) error {
	return objectstore.ReadRange(ctx, s.Store, key, from, into)
}

// read returns nil for a missing object.
func read(ctx context.Context, objects objectstore.Store, key string) []byte {
	body, err := objects.Get(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	must.Do(err)
	defer body.Close()
	return must.Get(io.ReadAll(body))
}
