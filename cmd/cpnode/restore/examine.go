package restore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// maxDamage bounds Verification.Damage.
const maxDamage = 100

// examine compares all that the state in a file needs with a place.
func (v *Verification) examine(ctx context.Context, path string, place walk.Place, reading Reading) error {
	state, err := store.Open(path, store.Options{Sync: store.SyncNever})
	if err != nil {
		return err
	}
	x := &examiner{Verification: v}
	x.Examination = walk.Examination{
		Place: place, Tables: walk.Tables{EachFile: tables.EachSizedFile, CheckFile: tables.CheckFile}, ReadShare: reading.Share,
		UsesListing: reading.Share < 1 && (v.Objects.Needed > maxStats || v.Tables.Needed > 0), Found: x.add,
	}
	if reading.Progress != nil {
		x.Progress = func(t *walk.Totals) { reading.Progress(t.Needs.Load()) }
	}
	return errors.Join(state.View(func(tx *store.ReadTx) error { return x.run(ctx, tx) }), state.Close())
}

type examiner struct {
	*Verification
	walk.Examination
	findings []scrub.Finding
}

func (x *examiner) run(ctx context.Context, tx *store.ReadTx) error {
	totals, err := walk.Examine(ctx, &x.Examination, func(c walk.Collector) error {
		return new(walk.References).All(tx, time.Now(), withoutUnchecked{c, &x.Verification.Tables})
	})
	x.TableFiles = max(totals.Needs.Load()-x.Objects.Needed, 0)
	x.ReadObjects = totals.Read.Load()
	x.ReadBytes = totals.ReadBytes.Load()
	slices.SortFunc(x.findings, func(a, b scrub.Finding) int { return cmp.Compare(a.ObjectKey, b.ObjectKey) })
	for _, f := range x.findings {
		if err == nil && f.FileID != 0 {
			err = x.nameRecords(ctx, tx, &f)
		}
		x.Damage = append(x.Damage, f.Damage)
	}
	return err
}

func (x *examiner) add(n walk.Need, problem walk.Problem) {
	x.Damaged++
	isAbsent := problem.Kind == walk.Missing || problem.Kind == walk.WrongSize
	if isAbsent && n.Table == nil {
		x.Objects.addMissing(n.Key)
	}
	if len(x.findings) < maxDamage {
		x.findings = append(x.findings, scrub.NewFinding(n, problem))
	}
}

func (x *examiner) nameRecords(ctx context.Context, tx *store.ReadTx, f *scrub.Finding) error {
	var content bytes.Buffer
	if f.Kind == string(walk.Damaged) || f.Kind == string(walk.WrongSize) {
		if _, err := x.Place.Read(ctx, x.Examination.Tables, f.Need(), &content); err != nil {
			return err
		}
	}
	rows, err := (&ops.FindBatchesInFileRequest{FileID: int64(f.FileID)}).Query(tx, ops.Limits{})
	if err != nil {
		return err
	}
	f.NameRecords(rows.(*ops.FindBatchesInFileResponse).Batches, content.Bytes())
	for i := range f.Records {
		topic, _, err := tx.Topic(f.Records[i].TopicID)
		if err != nil {
			return err
		}
		f.Records[i].TopicName = topic.Name
	}
	return nil
}

// withoutUnchecked leaves out the tables whose metadata could not be looked at, which are reported as such, and those in the trash.
type withoutUnchecked struct {
	walk.Collector
	tables *Tables
}

func (w withoutUnchecked) AddVersion(v walk.Version) error {
	isUnchecked := slices.ContainsFunc(w.tables.Findings, func(f TableFinding) bool { return f.Name == v.Table.Name && !f.Damaged })
	if isUnchecked || v.Table.PurgeAt != 0 {
		return nil
	}
	return w.Collector.AddVersion(v)
}
