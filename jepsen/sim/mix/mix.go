package mix

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/jepsen/schemas"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Mix is the clients of one seed. Call Start and then Finish. After that, BeforeDisaster, Stop and AfterRestore may take the clients
// through a restore. DeleteAll comes last, and Stop in any case. These methods are for one goroutine.
type Mix struct {
	plan     *Plan
	observer Observer
	ledger   *ledger
	shared   []*topic
	witness  *topic // gets a record of each transaction, and loses none
	tables   []*table
	offsets  []*register
	schemas  *schemas.Guest
	current  *generation
	actors   uint64 // that were started
	epoch    int32  // the leader epoch before a disaster
}

// New returns clients that have not started.
func New(plan *Plan, observer Observer) *Mix {
	return &Mix{plan: plan, observer: observer, ledger: newLedger(observer), schemas: schemas.NewGuest()}
}

// Start creates the topics, and returns when the clients are at work.
func (m *Mix) Start(ctx context.Context, site Site) {
	g := m.newGeneration(ctx, site)
	setup := g.newActor("setup")
	defer setup.close()
	for _, settings := range m.plan.Topics {
		t := setup.createTopic(g.ctx, settings)
		m.shared = append(m.shared, t)
		if t.TableMode != "" {
			mayGoBack := m.plan.Has(Restore) || m.plan.Has(Damage)
			m.tables = append(m.tables, &table{topic: t, lineages: lineages{mayGoBack: mayGoBack}})
		}
	}
	m.witness = setup.createTopic(g.ctx, Topic{Name: "witness", Partitions: 1, Format: PlainJSON})
	g.startWriters()
	g.startReaders()
	g.startChanges()
	g.startRaces()
	g.startGuests()
}

// Finish is for a cluster that is whole again. It ends the writers, waits for the readers, and checks all that they have seen.
func (m *Mix) Finish() { m.finish(true) }

// FinishBeforeCleanup is Finish without the wait for retention and compaction. A later Resume and Finish must follow.
func (m *Mix) FinishBeforeCleanup() { m.finish(false) }

func (m *Mix) finish(awaitsCleanup bool) {
	g := m.current
	defer m.Stop()
	g.rest()
	g.writers.Wait()
	auditor := g.newActor("the final check")
	defer auditor.close()
	if err := must.Try(func() { auditor.readFinal(g.ctx) }); err != nil {
		m.ledger.checkOrder() // a violation is the likely cause, and this check needs no outcomes
		must.Do(err)
	}
	g.settle()
	g.readers.Wait()
	defer m.ledger.forgetReads()
	defer m.ledger.check()
	if m.plan.Has(OffsetsFeed) {
		auditor.awaitCompleteFeed(g.ctx)
	}
	if awaitsCleanup {
		auditor.awaitCleanup(g.ctx)
	}
}

// Resume starts the writers and the readers again, which must then find all that they have found before. Finish follows.
func (m *Mix) Resume(ctx context.Context, site Site) {
	g := m.newGeneration(ctx, site)
	g.startWriters()
	g.startReaders()
}

// Stop ends the clients at once. It is idempotent.
func (m *Mix) Stop() {
	if m.current != nil {
		m.current.stop()
	}
}

func (g *generation) startWriters() {
	g.write("producer", (*actor).produce)
	g.write("sequencer", (*actor).produceRaw)
	g.write("pipeliner", (*actor).producePlain)
	if g.plan.Has(Bulk) {
		g.write("bulk", (*actor).produceBulk)
	}
	if g.plan.Has(Transactions) {
		for i := range g.plan.TransactionalIDs {
			g.write(fmt.Sprint("transactional-", i), (*actor).transact)
		}
	}
	// A record behind an open transaction reaches the table late, and is put in its place only among records that the topic still has.
	removesBeforeTransactionsEnd := g.plan.Has(Transactions) && !g.shared[0].keepsAll()
	if g.plan.Has(Upserts) && !removesBeforeTransactionsEnd {
		g.write("mover", (*actor).moveKeys)
	}
	if g.plan.Has(Offsets) {
		g.write("committer", (*actor).commitOffsets)
	}
	if g.plan.Has(OffsetsFeed) {
		g.write("short-lived groups", (*actor).createAndDeleteGroups)
	}
	if g.plan.Has(Registry) {
		g.write("registrar", (*actor).registerSchemas)
	}
}

func (g *generation) startReaders() {
	g.read("scanner", (*actor).keepScanning)
	g.read("consumer", (*actor).consume)
	for _, row := range []struct {
		feature Feature
		work    func(*actor, context.Context)
	}{
		{Lookups, (*actor).lookUp},
		{OffsetsFeed, (*actor).monitorOffsets},
		{ClassicGroups, (*actor).consumeInClassicGroup},
		{ConsumerGroups, (*actor).consumeInConsumerGroup},
		{ShareGroups, (*actor).consumeInShareGroup},
		{StreamsGroups, (*actor).runStreamsGroup},
	} {
		if g.plan.Has(row.feature) {
			g.read(string(row.feature), row.work)
		}
	}
	for _, t := range g.tables {
		g.read("the table of "+t.Name, func(a *actor, ctx context.Context) { a.watchTable(ctx, t) })
	}
}

// startRaces starts the clients that provoke races. Each has a topic of its own.
func (g *generation) startRaces() {
	for _, row := range []struct {
		feature Feature
		actors  int
		work    func(*actor, context.Context)
	}{
		{ReplacedMembers, 2, (*actor).replaceMembers},
		{PendingOffsets, 1, (*actor).fetchPendingOffsets},
		{UnknownCommits, 1, (*actor).commitWithUnknownOutcomes},
		{UnknownCommits, 1, (*actor).produceAtStatelessBrokers},
		{IdlePartitions, 2, (*actor).watchIdlePartition},
		{PendingOffsets, 1, (*actor).runZombies},
		{Fencing, 4, (*actor).contestPartitions},
	} {
		for i := 0; i < row.actors && g.plan.Has(row.feature); i++ {
			g.read(fmt.Sprint(row.feature, "-", i), row.work)
		}
	}
}

// startChanges starts the operators.
func (g *generation) startChanges() {
	if g.plan.Has(DeleteRecords) {
		g.write("trimmer", (*actor).trim)
	}
	if g.plan.Has(TopicChanges) {
		g.write("topic changes", (*actor).changeTopics)
	}
	if g.plan.Has(Administration) {
		g.read("administrator", (*actor).administer)
	}
	for _, t := range g.tables {
		g.write("the operator of "+t.Name, func(a *actor, ctx context.Context) { a.changeTable(ctx, t) })
	}
	if len(g.tables) > 0 {
		g.read("the overtaken table", (*actor).overtakeTable)
	}
}
