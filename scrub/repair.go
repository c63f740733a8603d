package scrub

import (
	"bytes"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

const (
	concurrentRepairs = 32
	// repairingBytes limits the total size of the objects held in memory between download and upload.
	repairingBytes = 512 << 20
	// Findings are repaired in chunks of this size. Each chunk is first checked against the state, so that no object is restored long after
	// becoming unneeded.
	repairChunkSize = 256
	// maxNamed limits how many unrepaired objects are read again to list their lost records.
	maxNamed = 100
)

// Repair restores data objects and table files from a mirror copy.
type Repair struct {
	*Survey
	Copy     walk.Place
	IsDryRun bool
}

// Outcome is the result of repairing a finding.
type Outcome struct {
	Finding
	// IsRepaired is true if the object was repaired or, in a dry run, could be repaired. Otherwise the finding has an Obstacle.
	IsRepaired bool `json:"repaired"`

	isLostInCopy bool
}

// IsLostInBoth reports whether neither the cluster's store nor the copy has the intact bytes. An inaccessible object may be intact, so the
// result is false if the object is inaccessible in either store.
func (o *Outcome) IsLostInBoth() bool {
	return !o.IsInaccessible() && o.isLostInCopy
}

// Run surveys the cluster, repairs the findings, and lists the lost records of up to maxNamed unrepaired objects. After an error, Run still
// returns the outcomes so far.
func (r *Repair) Run(ctx context.Context) ([]Outcome, error) {
	outcomes, err := r.repairUncovered(ctx)
	named := 0
	for i := 0; i < len(outcomes) && named < maxNamed && err == nil; i++ {
		if o := &outcomes[i]; !o.IsRepaired {
			named++
			err = r.readAndName(ctx, &o.Finding)
		}
	}
	return outcomes, err
}

// repairUncovered runs the survey and repairs the findings. After a table's metadata file or manifest is restored, the table is surveyed
// again, because the restored file may list (uncover) further lost files.
func (r *Repair) repairUncovered(ctx context.Context) (outcomes []Outcome, _ error) {
	tried := map[string]bool{}
	findings, err := r.Survey.Run(ctx)
	for err == nil && len(findings) > 0 {
		var done []Outcome
		done, err = r.repairAll(ctx, findings)
		outcomes = append(outcomes, done...)
		// uncovered holds the directories of the tables in which a metadata file, manifest list or manifest was just restored.
		uncovered := map[string]bool{}
		for _, o := range done {
			tried[o.ObjectKey] = true
			if o.IsRepaired && o.Need().ListsFiles() {
				uncovered[folderOf(o.ObjectKey)] = true
			}
		}
		if err != nil || len(uncovered) == 0 || r.IsDryRun {
			break
		}
		findings, err = r.run(ctx, false, func(t *store.Table) bool { return uncovered[t.Folder] })
		findings = slices.DeleteFunc(findings, func(f Finding) bool { return tried[f.ObjectKey] })
	}
	return outcomes, err
}

// repairAll concurrently repairs the findings whose objects the state still needs.
func (r *Repair) repairAll(ctx context.Context, findings []Finding) (outcomes []Outcome, _ error) {
	memory := semaphore.NewWeighted(repairingBytes)
	for some := range slices.Chunk(findings, repairChunkSize) {
		needed, err := r.stillNeeded(ctx, some)
		if err != nil {
			return outcomes, err
		}
		done := make([]Outcome, len(needed))
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(concurrentRepairs)
		for i, f := range needed {
			group.Go(func() error {
				weight := min(f.Size, repairingBytes)
				if err := memory.Acquire(ctx, weight); err != nil {
					return err
				}
				defer memory.Release(weight)
				outcome, err := r.repair(ctx, f)
				if err == nil {
					done[i] = outcome
				}
				return err
			})
		}
		err = group.Wait()
		// A repair that returned an error has left its element of done empty.
		outcomes = append(outcomes, slices.DeleteFunc(done, func(o Outcome) bool { return o.ObjectKey == "" })...)
		if err != nil {
			return outcomes, err
		}
	}
	return outcomes, nil
}

// repair restores one object from the mirror copy. If the repair is impossible, the outcome has an Obstacle. A dry run only reads the copy.
func (r *Repair) repair(ctx context.Context, f Finding) (Outcome, error) {
	copied, err := r.readCopy(ctx, r.Copy, f)
	f.Obstacle = copied.obstacle
	if f.Obstacle == "" && err == nil && !r.IsDryRun {
		f.Obstacle, err = replace(ctx, r.Place, f, copied.content)
	}
	return Outcome{Finding: f, IsRepaired: f.Obstacle == "", isLostInCopy: copied.isLost}, err
}

// readAndName downloads a data object, and sets f.Records to the lost offset ranges. A table file is skipped.
func (c *Cluster) readAndName(ctx context.Context, f *Finding) error {
	if f.FileID == 0 {
		return nil
	}
	var content bytes.Buffer
	if _, err := c.Place.Read(ctx, c.Tables, f.Need(), &content); err != nil {
		return err
	}
	return c.nameRecords(ctx, f, content.Bytes())
}
