package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/raftnode"
)

// Migrator executes the verbs of a migration on the leader. Package broker/migrate implements it.
type Migrator interface {
	Plan(context.Context, *PlanMigrationRequest) (*PlanMigrationResponse, error)
	Start(context.Context, *StartMigrationRequest) (*StartMigrationResponse, error)
	Status(context.Context, *MigrationStatusRequest) (*MigrationStatusResponse, error)
	Verify(context.Context, *VerifyMigrationRequest) (*VerifyMigrationResponse, error)
	Switch(context.Context, *SwitchMigrationRequest) (*SwitchMigrationResponse, error)
	Revert(context.Context, *RevertMigrationRequest) (*RevertMigrationResponse, error)
	Finish(context.Context, *FinishMigrationRequest) (*FinishMigrationResponse, error)
}

// migrationTimeout is below a client's default AttemptTimeout, so that the client learns why the source was slow before it gives up.
const migrationTimeout = 12 * time.Second

// migrationVerbs count as writes if they contact the source, even if they change nothing. A client would hedge a slow read, and
// multiply the load on the source.
var migrationVerbs = []*verb{
	adminVerb("plan-migration", "Report what migrating topics from the source cluster involves.", true,
		policy.Write(policy.Administrators, policy.NotAudited, policy.NotIdempotent), byMigrator(Migrator.Plan)),
	adminVerb("start-migration", "Start copying topics from the source cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), byMigrator(Migrator.Start)),
	adminQuery("migration-status", "Get the state, lag and groups of the topics that are being migrated.",
		policy.Observers, migrationStatus),
	adminVerb("verify-migration", "Compare the records of a copied partition with the source's.", true,
		policy.Write(policy.Administrators, policy.NotAudited, policy.NotIdempotent), byMigrator(Migrator.Verify)),
	adminVerb("switch-migration", "Fence topics at the source cluster, and seal their copies.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), byMigrator(Migrator.Switch)),
	adminVerb("revert-migration", "Return a topic to the source cluster.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), byMigrator(Migrator.Revert)),
	adminVerb("finish-migration", "Forget the source of switched topics.", true,
		policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent), byMigrator(Migrator.Finish)),
}

// byMigrator turns a method of Migrator into the handler of a verb.
func byMigrator[Req, Resp any](
	method func(Migrator, context.Context, *Req) (*Resp, error),
) func(context.Context, *Embedded, *Req) (*Resp, error) {
	return func(ctx context.Context, e *Embedded, r *Req) (*Resp, error) {
		w, err := e.leaderWorkers()
		if err != nil {
			return nil, err
		}
		if w.Migrator == nil {
			return nil, ops.Errorf(ops.InvalidRequest, "the leader, %s, runs no migration controller", e.id)
		}
		ctx, cancel := context.WithTimeout(ctx, migrationTimeout)
		defer cancel()
		response, err := method(w.Migrator, ctx, r)
		// This is a failure of the source. The operator must see its text, which INTERNAL would hide.
		if err != nil && !errors.As(err, new(*ops.Error)) {
			return nil, ops.Errorf(ops.InvalidRequest, "%v", err)
		}
		return response, err
	}
}

// migrationStatus asks the leader even for a stale read, since no other node follows the source.
func migrationStatus(
	ctx context.Context, e *Embedded, r *MigrationStatusRequest, read raftnode.ReadOptions,
) (status *MigrationStatusResponse, readInfo raftnode.ReadInfo, err error) {
	if read.Level == raftnode.Stale {
		status, err = e.MigrationStatus(ctx, r)
	} else {
		status, err = byMigrator(Migrator.Status)(ctx, e, r)
	}
	return status, raftnode.ReadInfo{AppliedIndex: e.node.Status().AppliedIndex}, err
}

// CheckSources returns which of the other nodes and brokers do not reach the source cluster of that id, according to their
// latest reports, and which have not reported yet.
func (e *Embedded) CheckSources(ctx context.Context, clusterID string) (problems, unknown []string, err error) {
	cluster, err := e.describeCluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	check := func(process string, usage *console.Usage) {
		switch {
		case usage == nil || (usage.Source != nil && *usage.Source == console.Source{}):
			unknown = append(unknown, "whether "+process+" reaches the source: it has not reported yet")
		case usage.Source == nil:
			problems = append(problems, process+" has no migration.source.file")
		case usage.Source.Problem != "":
			problems = append(problems, fmt.Sprintf("%s cannot reach the source: %s", process, usage.Source.Problem))
		case usage.Source.ClusterID != clusterID:
			problems = append(problems, fmt.Sprintf("%s has a different source, the cluster %s", process, usage.Source.ClusterID))
		}
	}
	for _, node := range cluster.Nodes {
		if node.ID != e.id {
			check("node "+node.ID, node.Usage)
		}
	}
	for _, broker := range cluster.Brokers {
		if broker.Diskless && !broker.Fenced {
			check("broker "+broker.Name, broker.Usage)
		}
	}
	return problems, unknown, nil
}
