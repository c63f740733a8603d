package tables

import (
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

const (
	// minPoll is the shortest wait between steps. The wait gives a state that lags behind the leader time to catch up with a commit.
	minPoll = 20 * time.Millisecond
	// maxPoll is the longest time until the table's broker notices a new config or a large backlog.
	maxPoll = 5 * time.Second
	// standbyPoll is how often the other brokers check the table.
	standbyPoll = 20 * time.Second
)

var retries = backoff.Policy{First: 500 * time.Millisecond, Max: 30 * time.Second}

// state indicates whether a follower has loaded its table. DESIGN.md shows the transitions.
type state uint8

const (
	// standingBy means that another broker works on the table, or that this broker is not allowed to.
	standingBy state = iota
	// unloaded means that this broker has the turn, and must load or reload the metadata.
	unloaded
	// unreadable means that loading the metadata has failed.
	unreadable
	// loaded means that the follower has a version of the table. Each task first checks that this version is still current.
	loaded
)

// follower runs the tasks for one table on one broker. No broker holds a lease. The first broker in the table's order does the work, and
// another broker takes over if the table makes no progress. Two brokers that work concurrently only waste files, because a commit is
// conditional on the table's version.
type follower struct {
	*Converter
	id     store.TableID
	folder *iceberg.Folder
	logger *slog.Logger
	lines  lograte.Lines

	state       state
	table       *iceberg.Table // set while the state is loaded
	loadFailure error          // set while the state is unreadable
	// hasNoJoins is true once storedJoins has found nothing in the loaded version.
	hasNoJoins bool
	// otherVersion is the metadata file that the previous step saw, if that was not the loaded file.
	otherVersion string

	turn     turn
	schedule schedule
	upkeep   upkeep
	reading  *reading // the table's entry in the broker's shared reads
	failed   int      // the number of consecutive failed loads and rounds
}

func (c *Converter) newFollower(t *ops.TableInfo) *follower {
	return &follower{
		Converter: c, id: t.TableID, folder: c.Store.folderOf(t), logger: c.Logger.With("table", t.Name),
		lines: lograte.Lines{For: time.Minute}, turn: turn{progressAt: c.now()}, upkeep: upkeep{damaged: map[string]bool{}},
		reading: newReading(t.TableID),
	}
}

// setState enters a state, and clears the table and the load failure. Use setLoaded and setUnreadable for those two states.
func (f *follower) setState(s state) {
	f.state = s
	f.table = nil
	f.loadFailure = nil
	f.hasNoJoins = false
}

func (f *follower) setLoaded(table *iceberg.Table) {
	f.setState(loaded)
	f.table = table
}

func (f *follower) setUnreadable(failure error) {
	f.setState(unreadable)
	f.loadFailure = failure
}

// run registers the table for shared reads, and runs steps until ctx ends.
func (f *follower) run(ctx context.Context) {
	f.reads.join(f.reading)
	defer f.reads.leave(f.reading)
	for ctx.Err() == nil {
		rank := f.rank(f.id)
		f.await(ctx, f.step(ctx, rank), rank)
	}
}

// await sleeps for wait, but returns early if a shared read delivers the table's records, or if this broker's rank changes. The rank is the
// broker's position in the order in which brokers take responsibility for the table.
func (f *follower) await(ctx context.Context, wait time.Duration, rank int) {
	due := time.After(wait)
	for {
		changed := f.brokersChanged.Next()
		if f.rank(f.id) != rank {
			return
		}
		select {
		case <-changed:
			continue
		case <-ctx.Done():
		case <-f.reading.wake:
		case <-due:
		}
		return
	}
}

// view is the information about a table on which one step acts.
type view struct {
	*ops.DescribeTableResponse
	backlog Backlog
	maxLag  time.Duration
	share   *share // the records that a shared read has delivered for the table, or nil
}

// step runs the task that is due, if any, and returns the time until the next step. The step also announces (with an offer) whether the
// table can take part in the next shared read. rank is this broker's position in the table's order of brokers (see Converter.rank).
func (f *follower) step(ctx context.Context, rank int) time.Duration {
	share := f.reads.take(f.reading)
	defer share.release() // even an unused share must be released, or its memory would block the reads of other tables
	v, wait := f.look(ctx, rank)
	if v == nil {
		f.reads.offer(f.reading, offer{})
		return wait
	}
	v.share = share
	f.reads.offer(f.reading, f.offerOf(v))
	next := f.nextTask(v)
	f.report(ctx, v)
	switch next {
	case noTask:
		f.schedule.last = noTask
		return f.idleTime(v)
	case loading:
		f.runLoad(ctx, v)
	case rewinding:
		f.runRewind(ctx, v)
	case sharing:
		f.reads.request(f.reading, v.maxLag)
		return f.idleTime(v)
	case converting:
		f.runRound(ctx, v)
	case serving:
		f.runRequest(ctx, v)
	case maintaining:
		f.runPass(ctx, v)
	case auditing:
		f.runAudit(ctx, v)
	}
	f.schedule.last = next
	return minPoll
}

// look reads the table's description with a stale read, and updates the follower's state. If this broker should work on the table, look
// returns a view: the description, the backlog and the maximum lag. Otherwise look returns nil and the time until the next step. rank is
// this broker's position in the table's order of brokers, and the first broker normally does the work.
func (f *follower) look(ctx context.Context, rank int) (*view, time.Duration) {
	// This broker is not in service, or this cluster may not write the tables' files, for example after a restore.
	if rank < 0 || !ops.OwnsTables(f.Lineage()) {
		f.setState(standingBy)
		return nil, listInterval
	}
	t, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id}, api.Stale())
	if err != nil || isGone(t) {
		return nil, listInterval
	}
	v := &view{DescribeTableResponse: t, backlog: BacklogOf(t), maxLag: maxLagOf(&t.TableInfo, f.DefaultMaxLag)}
	f.schedule.observe(v, f.now())
	if !f.hasTurn(v, rank) {
		f.setState(standingBy)
		return nil, standbyPoll
	}
	if f.state == standingBy {
		f.setState(unloaded)
	}
	f.noticeDamage(t)
	f.noticeLayout(t)
	f.noticeOtherVersion(t)
	return v, 0
}

// noticeOtherVersion unloads a table to which another broker has committed, for example while this broker was briefly fenced. An idle
// table would otherwise keep the outdated version, and no audit would become due. A stale read can also lag behind this broker's own
// commit, so two consecutive steps must see the other version.
func (f *follower) noticeOtherVersion(t *ops.DescribeTableResponse) {
	isOther := f.state == loaded && f.table.Path != t.Metadata
	switch {
	case !isOther:
		f.otherVersion = ""
	case f.otherVersion != "" && f.otherVersion == t.Metadata:
		f.setState(unloaded)
	default:
		f.otherVersion = t.Metadata
	}
}

func isGone(t *ops.DescribeTableResponse) bool { return t.Error != ops.None || isDropped(&t.TableInfo) }

// isWaiting reports whether the table needs a round, now or later. Even a table without records needs a first commit.
func (v *view) isWaiting() bool {
	hasWork := v.backlog.Records > 0 || !v.backlog.Since.IsZero() || v.Version == 0 // a restore's offset gap has a time, and no records
	return v.State == ops.TableActive && hasWork
}
