package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/worker"
)

const (
	// takeoverDelay is how long a broker waits for each one ahead of it, while a table is overdue and gets no commit.
	takeoverDelay = time.Minute
	// minPoll lets a state that is behind the leader's catch up with a commit.
	minPoll = 20 * time.Millisecond
	// maxPoll is how soon the table's broker notices a new config or a large backlog.
	maxPoll = 5 * time.Second
	// fullPause is the longest time between the rounds of an upsert table that has too many keys.
	fullPause = time.Minute
	// standbyPoll is how often the other brokers look.
	standbyPoll = 20 * time.Second
)

var retries = backoff.Policy{First: 500 * time.Millisecond, Max: 30 * time.Second}

// follower is one broker's view of one table. No broker holds a lease: the first in the table's order does the work, and another steps
// in if that makes no progress. Two that work at once only waste files, since a commit is conditional.
type follower struct {
	*Converter
	id     store.TableID
	folder *iceberg.Folder
	logger *slog.Logger
	lines  lograte.Lines

	table        *iceberg.Table // the version that was last read or written; nil while another broker does the work
	tookOver     bool
	version      int64
	progressAt   time.Time     // when the version was first seen, or the table last had no backlog
	pendingSince time.Time     // when the backlog was first seen, for a clock that is behind the leader's
	failed       int           // attempts in a row
	roundTime    time.Duration // of the slowest recent round, with its wait for memory
	upkeep       upkeep
	lastRewind   rewindAttempt
}

func (c *Converter) newFollower(t *ops.TableInfo) *follower {
	return &follower{
		Converter: c, id: t.TableID, folder: c.Store.folderOf(t), logger: c.Logger.With("table", t.Name),
		lines: lograte.Lines{For: time.Minute}, progressAt: c.now(), upkeep: upkeep{damaged: map[string]bool{}},
	}
}

func (f *follower) run(ctx context.Context) {
	for ctx.Err() == nil {
		rank := f.rank(f.id)
		wait := f.step(ctx, rank)
		for until := time.Now().Add(wait); time.Now().Before(until) && ctx.Err() == nil && f.rank(f.id) == rank; {
			_ = sleep.For(ctx, min(time.Until(until), listInterval))
		}
	}
}

// step does what is due, and returns the time until the next step.
func (f *follower) step(ctx context.Context, rank int) time.Duration {
	if rank < 0 || !ops.OwnsTables(f.Lineage()) {
		f.table = nil
		return listInterval
	}
	t, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id}, api.Stale())
	if err != nil || t.Error != ops.None || isDropped(&t.TableInfo) {
		return listInterval
	}
	backlog := f.observe(t)
	maxLag := maxLagOf(&t.TableInfo, f.DefaultMaxLag)
	if !f.isResponsible(t, rank, backlog, maxLag) {
		f.table = nil
		return standbyPoll
	}
	f.noticeDamage(t)
	var unreadable error
	if f.table == nil {
		unreadable = f.load(ctx, t)
	}
	if (t.Damage != "" || isDamage(unreadable)) && f.tryRewind(ctx, t) {
		return minPoll
	}
	if unreadable != nil {
		f.note(ctx, t, f.explainStop(t, unreadable))
		return retries.Delay(f.failed)
	}
	f.reportSplits(ctx, t)
	dueIn := f.dueIn(t, backlog, maxLag)
	if dueIn <= 0 && f.hasLostLastCommit(ctx) {
		f.table = nil
		return retries.First
	}
	if dueIn <= 0 {
		began := f.now()
		err = f.convert(ctx, backlog)
		if t.Location == f.folder.URL { // the first commit also waits for the stores to be compared
			f.roundTime = max(f.now().Sub(began), f.roundTime*3/4)
		}
		if isDamage(err) {
			f.table = nil // another broker's version cannot be read, which the next step deals with
		}
		f.note(ctx, t, err)
	} else if backlog.Records == 0 || t.State != ops.TableActive {
		f.note(ctx, t, nil)
	}
	maintained := f.table != nil && f.maintain(ctx, t)
	switch {
	case errors.Is(err, convert.ErrTooManyKeys) && !maintained: // each attempt reads the hashes of all keys
		return max(retries.Delay(f.failed), min(maxLag, fullPause))
	case err != nil:
		return retries.Delay(f.failed)
	case maintained:
		return minPoll
	case dueIn <= 0 && f.upkeep.obstacle != nil: // the records that are due may be waiting for an erasure
		return retries.First
	}
	return max(min(dueIn, maxLag/10, maxPoll), minPoll)
}

// dueIn returns the time until the next round. That is as late as the lag allows, so that there are few snapshots and files.
func (f *follower) dueIn(t *ops.DescribeTableResponse, backlog Backlog, maxLag time.Duration) time.Duration {
	switch {
	case t.State != ops.TableActive:
		return maxLag
	case t.Version == 0 || backlog.Bytes >= 4*f.fileBytes:
		return 0
	case t.Erased < t.Erasures && backlog.Records > 0 && backlog.Since.UnixMilli() <= t.ErasureAt:
		return 0
	}
	reserve := min(max(2*f.roundTime, maxLag/10), maxLag/2)
	return maxLag - reserve - max(backlog.Age(f.now()), Backlog{Since: f.pendingSince}.Age(f.now()))
}

// observe notes the progress of a table.
func (f *follower) observe(t *ops.DescribeTableResponse) Backlog {
	backlog := BacklogOf(t)
	isWaiting := t.State == ops.TableActive && (backlog.Records > 0 || t.Version == 0)
	if t.Version != f.version || !isWaiting {
		f.tookOver = f.tookOver && t.Writer == f.Broker
		f.version = t.Version
		f.progressAt = f.now()
	}
	if !isWaiting {
		f.pendingSince = time.Time{}
	} else if f.pendingSince.IsZero() {
		f.pendingSince = f.now()
	}
	return backlog
}

func (f *follower) isResponsible(t *ops.DescribeTableResponse, rank int, backlog Backlog, maxLag time.Duration) bool {
	patience := time.Duration(rank) * takeoverDelay
	isOverdue := t.Version == 0 || backlog.Age(f.now()) >= maxLag
	if rank > 0 && !f.tookOver && isOverdue && f.now().Sub(f.progressAt) >= maxLag+patience {
		f.logger.Warn("this broker takes over a table, because the brokers ahead of it make no progress")
		f.tookOver = true
	}
	return rank == 0 || f.tookOver
}

// hasLevel10 reports whether all brokers know the present rules of tables.
func (f *follower) hasLevel10() bool { return f.Plane.FeatureLevel() >= ops.TableRewritesLevel }

// errOvertaken is a commit that was rejected because the table has changed meanwhile.
var errOvertaken = errors.New("the table has changed during the round")

// note logs the outcome of a conversion. If it fails repeatedly, the table's description says why.
func (f *follower) note(ctx context.Context, t *ops.DescribeTableResponse, err error) {
	own := "broker " + f.Broker + ": "
	var problem string
	switch {
	case err == nil:
		f.failed = 0
		err = cmp.Or(f.upkeep.obstacle, f.checkMode(t))
	case ctx.Err() != nil || errors.Is(err, errOvertaken) || worker.Unavailable(err):
		return
	default:
		f.failed++
		f.failures.Inc()
		f.lines.Say("convert", func() { f.logger.Warn("a table cannot be read or extended", "error", err) })
		// Brokers that fail for the same reason must not replace each other's text for ever.
		if f.failed < 2 || (t.Problem != "" && !strings.HasPrefix(t.Problem, own)) {
			return
		}
	}
	if err != nil {
		problem = strings.ToValidUTF8(fmt.Sprintf("%s%.480s", own, err), "")
	}
	if problem != t.Problem {
		_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, Text: problem}) // the next step repeats it
	}
}

// checkMode returns an error for an upsert table that a broker of release 0.5.0 has created. That release knows no modes, and without the
// hashes of the keys no later broker can replace a row.
func (f *follower) checkMode(t *ops.DescribeTableResponse) error {
	if f.table == nil || !isKeyed(&t.TableInfo) || f.table.Schema().IsKeyed {
		return nil
	}
	return fmt.Errorf("a broker of release 0.5.0 has written this upsert table as append-only, so it keeps replaced and deleted rows: "+
		"run cpnode table drop %s, and set table.enable=true again, which converts the records that the topic still has", t.TopicName)
}

// current returns the table as the leader has it, with its metadata in f.table.
func (f *follower) current(ctx context.Context) (*ops.DescribeTableResponse, error) {
	t, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	switch {
	case err != nil:
		return nil, err
	case t.Error != ops.None || isDropped(&t.TableInfo):
		return nil, errOvertaken
	}
	if t.Location != f.folder.URL { // the next commit decides where the table lies
		if err := f.CheckStore(ctx); err != nil {
			return nil, err
		}
	}
	return t, f.load(ctx, t)
}

func (f *follower) load(ctx context.Context, t *ops.DescribeTableResponse) error {
	if f.table != nil && f.table.Path == t.Metadata && t.Metadata != "" {
		return nil
	}
	if t.Metadata == "" {
		f.table = iceberg.NewTable(f.id.String(), f.firstSchema(t))
		return nil
	}
	table, err := f.folder.Load(ctx, t.Metadata)
	if err != nil {
		return explainLoad(f.folder, &t.TableInfo, f.confirmDamage(ctx, t, err))
	}
	f.table = table
	return nil
}

func (f *follower) firstSchema(t *ops.DescribeTableResponse) *columns.Schema {
	switch {
	case isKeyed(&t.TableInfo):
		return columns.NewKeyed()
	case f.hasLevel10():
		return columns.New()
	}
	return columns.NewLegacy()
}

// confirmDamage returns the error of reading the files of t. A file counts as lost only if t is still the current version: while this
// broker was stalled, another may have replaced that file, and the leader deleted it.
func (f *follower) confirmDamage(ctx context.Context, t *ops.DescribeTableResponse, failure error) error {
	if !isDamage(failure) {
		return failure
	}
	current, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	switch {
	case err != nil:
		return err
	case current.Version != t.Version:
		return errOvertaken
	}
	return failure
}

var errOtherLocation = errors.New("give all nodes and brokers the same table.store.url, or copy the folder there")

// explainLoad adds the likely cause to an error of reading a table's metadata.
func explainLoad(folder *iceberg.Folder, t *ops.TableInfo, err error) error {
	if t.Location != folder.URL {
		return fmt.Errorf("the table is at %s, but this process looks at %s: %w: %w", t.Location, folder.URL, errOtherLocation, err)
	}
	return err
}

// commit writes the metadata of a change, and commits the request. Without a change, the request must have the totals.
func (f *follower) commit(ctx context.Context, t *ops.DescribeTableResponse, change *iceberg.Change, r *ops.CommitTableRequest) error {
	next := f.table
	r.TableID = f.id
	r.Version = t.Version
	r.Writer = f.Broker
	if change != nil {
		change.Offsets = offsetsAfter(t, r)
		if !f.hasLevel10() { // an earlier release takes such entries for damage
			change.Removed = nil
		}
		prepared, err := f.folder.Prepare(ctx, f.table, change)
		if err != nil {
			return err
		}
		next = prepared
		r.Totals = change.Totals
	}
	r.Location = next.Location
	r.Metadata = next.Path
	r.Rewritten = next.Rewritten
	r.Erased = next.Erased
	// If the outcome is unknown, the next step finds it in the state. Files that were not committed are left to the sweeper.
	result, err := f.Plane.CommitTable(ctx, r)
	switch {
	case err != nil:
		return err
	case result.Error != ops.None:
		return fmt.Errorf("%w: %s", errOvertaken, result.Message)
	case change != nil:
		f.commits.Inc()
		f.reportRepair(ctx, t)
	}
	f.table = next
	return nil
}

// offsetsAfter returns the table's offset in each partition after a commit.
func offsetsAfter(t *ops.DescribeTableResponse, r *ops.CommitTableRequest) []int64 {
	offsets := make([]int64, len(t.Partitions))
	for i, p := range t.Partitions {
		offsets[i] = p.Offset
	}
	for _, moved := range r.Ranges {
		offsets[moved.Partition] = moved.To
		if r.Rewinds {
			offsets[moved.Partition] = moved.From
		}
	}
	return offsets
}

// reportRepair takes a file that a commit has just replaced out of the table's damage.
func (f *follower) reportRepair(ctx context.Context, t *ops.DescribeTableResponse) {
	if f.table.Repaired == nil {
		return
	}
	report := &ops.ReportTableRequest{TableID: f.id, IsDamage: true, Text: withoutDamage(t.Damage, f.table.Repaired)}
	_, _ = f.Plane.ReportTable(ctx, report) // the leader's next check does so too
}
