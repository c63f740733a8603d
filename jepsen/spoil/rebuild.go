package spoil

import (
	"bytes"
	"context"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// RebuiltDiffers is the finding for a merged object that the mirror has not rebuilt exactly. Package seeded looks for these words.
const RebuiltDiffers = "a merged object in the copy differs from the source's object"

// IsMerged reports whether a mirror may rebuild the object.
func IsMerged(key string) bool {
	return ops.IsBrokerKey(key) && (strings.Contains(key, "/merged/") || strings.Contains(key, "/gathered/"))
}

// flipAnyByte changes one byte. Half of the changes hit the base offset of the first record batch, which its checksum omits.
func flipAnyByte(random *rand.Rand, content []byte) {
	const baseOffsetBytes = 8
	end := len(content)
	if random.IntN(2) == 0 {
		end = min(end, baseOffsetBytes)
	}
	content[random.IntN(end)] ^= 0xff
}

// CheckedCopy is a mirror's view of its target. The view compares each uploaded merged object with the source's object, and can
// corrupt the objects from which the mirror rebuilds.
type CheckedCopy struct {
	objectstore.Store
	// Source is the cluster's bucket without faults.
	Source objectstore.Store
	// CorruptShare of the data objects, selected by their keys and by Seed, have a changed byte in every ranged read.
	CorruptShare float64
	Seed         uint64
	// Fail reports a finding.
	Fail func(format string, args ...any)
}

// FillRange implements ranged reads.
func (c CheckedCopy) FillRange(ctx context.Context, key string, from int64, into []byte) error {
	err := objectstore.ReadRange(ctx, c.Store, key, from, into)
	hash := fnv.New64a()
	_, _ = io.WriteString(hash, key) // a hash never fails
	random := rand.New(rand.NewPCG(c.Seed, hash.Sum64()))
	if err == nil && ops.IsBrokerKey(key) && random.Float64() < c.CorruptShare {
		flipAnyByte(random, into)
	}
	return err
}

// Put implements objectstore.Store.
func (c CheckedCopy) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if !IsMerged(key) {
		return c.Store.Put(ctx, key, body, size)
	}
	content, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	original := read(context.WithoutCancel(ctx), c.Source, key)
	if areComparable(original, content) && !bytes.Equal(original, content) {
		c.Fail("%s: %s", RebuiltDiffers, key)
	}
	return c.Store.Put(ctx, key, bytes.NewReader(content), size)
}

// areComparable excludes the objects that other faults have corrupted, truncated or deleted in either store.
func areComparable(original, copied []byte) bool {
	return len(original) > 0 && len(original) == len(copied) && hasValidChecksums(original) && hasValidChecksums(copied)
}

func hasValidChecksums(content []byte) bool {
	for len(content) > 0 {
		batch, rest, isWhole := recordbatch.Cut(content)
		if !isWhole || !batch.Intact() {
			return false
		}
		content = rest
	}
	return true
}

// CorruptInputs changes a byte of each data object in the copy that has rows, and is not yet among the victims. It returns all victims.
func (s Stores) CorruptInputs(ctx context.Context, random *rand.Rand, victims []Victim) []Victim {
	var keys []string
	must.Retry(ctx, "the objects that have rows", func() { keys = s.neededObjects(ctx) })
	for _, key := range keys {
		if slices.ContainsFunc(victims, func(v Victim) bool { return v.Key == key }) {
			continue
		}
		intact := read(ctx, s.Copy, key)
		if intact == nil {
			continue
		}
		original := read(ctx, s.Source, key)
		must.Hold(original == nil || bytes.Equal(original, intact), "%s: %s", RebuiltDiffers, key)
		content := slices.Clone(intact)
		flipAnyByte(random, content)
		must.Do(s.Copy.Put(ctx, key, bytes.NewReader(content), int64(len(content))))
		victims = append(victims, Victim{Key: key, How: Flipped, IsInCopy: true, sound: intact})
	}
	return victims
}

// CompareMerged fails if a merged object differs between the stores. It returns the number of objects that it has compared.
func (s Stores) CompareMerged(ctx context.Context) (compared int) {
	var keys []string
	must.Do(s.Copy.List(ctx, "", "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		return true
	}))
	for _, key := range keys {
		if !IsMerged(key) {
			continue
		}
		original := read(ctx, s.Source, key)
		copied := read(ctx, s.Copy, key)
		if areComparable(original, copied) {
			must.Hold(bytes.Equal(original, copied), "%s: %s", RebuiltDiffers, key)
			compared++
		}
	}
	return compared
}
