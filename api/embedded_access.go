package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Guard authenticates and authorizes clients. Calls from this process bypass access control, so a broker must check with the guard
// before it calls on a client's behalf.
func (e *Embedded) Guard() *access.Guard { return e.guard }

// oauthKeys returns the OAuth provider's keys for another process, or nil if this node has none.
func (e *Embedded) oauthKeys() []byte {
	if e.oauth == nil {
		return nil
	}
	return e.oauth.Export()
}

// hasClusterPermission reports whether a caller is allowed at least one of the operations on the cluster.
func (e *Embedded) hasClusterPermission(identity *access.Identity, n need) bool {
	return slices.ContainsFunc(n, func(o access.Operation) bool { return e.guard.Allows(identity, o.Cluster()) })
}

// requireClusterPermission returns an error unless the caller is allowed at least one of the operations on the cluster. The guard logs
// and counts the denial under the first of them.
func (e *Embedded) requireClusterPermission(identity *access.Identity, n need, request string) error {
	if identity.Kind != access.Anonymous && e.hasClusterPermission(identity, n[1:]) {
		return nil
	}
	return e.guard.AuthorizeRequest(identity, n[0].Cluster(), request)
}

// authorize returns an error if the caller may not make a request. A permission on the cluster suffices. Without one, some requests are
// allowed by permissions on each of their topics.
func (e *Embedded) authorize(ctx context.Context, identity *access.Identity, op *operation, req ops.Request) error {
	if listsOwnTopics(identity, req) || (op.filters && identity.Kind != access.Anonymous) {
		return e.guard.Check(identity)
	}
	if operation, table := tablePermission(req); table != nil && !e.hasClusterPermission(identity, op.need) {
		err := e.authorizeTable(ctx, identity, op, operation, table)
		if _, isCount := req.(*CountTableRowsRequest); isCount && err == nil { // a count shows whether the table has a value
			err = e.authorizeTable(ctx, identity, op, access.Read, table)
		}
		return err
	}
	var topics []topicPermission
	// While access control is off, the guard records which permissions anonymous clients would need. For their changes it should record
	// the narrower ones on topics, which is worth a read of the state only for such rare requests.
	if !e.hasClusterPermission(identity, op.need) || (identity.Kind == access.Anonymous && op.audited) {
		topics = topicPermissions(req)
	}
	if len(topics) == 0 {
		return e.requireClusterPermission(identity, op.need, op.name)
	}
	return e.authorizeTopics(ctx, identity, op, topics)
}

// authorizeTopics checks a permission on each of some topics.
func (e *Embedded) authorizeTopics(ctx context.Context, identity *access.Identity, op *operation, topics []topicPermission) error {
	permissions, err := e.resolveTopicNames(ctx, topics)
	for _, r := range permissions {
		if r.Operation == access.Create && e.mayCreateAnyTopic(identity) && !e.guard.Reserves(r.Right) {
			continue
		}
		if err := e.authorizeOnTopic(identity, r.Right, op.name); err != nil {
			if r.Name != "" && e.guard.Sees(identity, access.Describe.Topic(r.Name)) {
				return err // the caller knows the name, which is what an ACL needs
			}
			return r.hideName(identity, err)
		}
	}
	return err
}

// authorizeTable checks a permission on the topic of a table. A denial reveals neither that topic's name, nor whether the table exists.
func (e *Embedded) authorizeTable(
	ctx context.Context, identity *access.Identity, op *operation, operation access.Operation, table *ops.DescribeTableRequest,
) error {
	info := &ops.TableInfo{TopicName: cmp.Or(table.TopicName, table.Name)}
	request := op.name
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		id, t, exists, err := table.Find(tx)
		if exists {
			request = fmt.Sprintf("%s %q", op.name, t.Name)
			info = &ops.TableInfo{TableID: id, TopicName: t.TopicName, Superseded: t.Superseded}
		}
		return err
	})
	if err == nil {
		err = e.authorizeOnTopic(identity, e.guard.OnTable(identity, operation, info), request)
	}
	if ops.HasCode(err, ops.Unauthorized) {
		return ops.Errorf(ops.Unauthorized, "%s lacks the permission %s on the table's TOPIC", identity.Principal(), operation)
	}
	return err
}

// authorizeOnTopic checks one permission. A caller may describe each topic that the caller sees.
func (e *Embedded) authorizeOnTopic(identity *access.Identity, right access.Right, request string) error {
	if right.Operation == access.Describe {
		return e.visibilityOf(identity).require(right, request)
	}
	return e.guard.AuthorizeRequest(identity, right, request)
}

// mayCreateAnyTopic reports whether a caller has Kafka's permission Create on the cluster.
func (e *Embedded) mayCreateAnyTopic(identity *access.Identity) bool {
	return identity.Kind != access.Anonymous && e.guard.Allows(identity, access.Create.Cluster())
}

// namedPermission is a topicPermission whose topic has been resolved to its name.
type namedPermission struct {
	access.Right
	// byID is the id by which the caller named the topic. It is zero if the caller gave the name.
	byID store.TopicID
}

// hideName rewrites a denial so that it does not reveal the name behind a topic's id, or whether the topic exists.
func (r *namedPermission) hideName(identity *access.Identity, err error) error {
	if r.byID.IsZero() || protocol.CodeOf(err) != ops.Unauthorized {
		return err
	}
	return ops.Errorf(ops.Unauthorized, "%s lacks the permission %s on TOPIC %s", identity.Principal(), r.Operation, r.byID)
}

// resolveTopicNames looks up the names of topics, since ACLs refer to names. An unknown id gets the empty name, which only the wildcard
// ACL matches.
func (e *Embedded) resolveTopicNames(ctx context.Context, topics []topicPermission) (permissions []namedPermission, err error) {
	_, err = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		for _, t := range topics {
			topic, exists, err := tx.Topic(t.id)
			switch {
			case err != nil:
				return err
			case !exists && t.name != "":
				permissions = append(permissions, namedPermission{Right: t.operation.Topic(t.name)})
			// For an existing topic, create-topics adds partitions and sets configs.
			case t.operation == access.Create:
				permissions = append(permissions, namedPermission{access.Alter.Topic(topic.Name), t.id},
					namedPermission{access.AlterConfigs.Topic(topic.Name), t.id})
			default:
				permissions = append(permissions, namedPermission{t.operation.Topic(topic.Name), t.id})
			}
		}
		return nil
	})
	return permissions, err
}

// run validates and authorizes a decoded request, executes it on this node, and writes its audit line.
func (e *Embedded) run(
	ctx context.Context, identity *access.Identity, op *operation, req ops.Request, read raftnode.ReadOptions,
) (any, Info, error) {
	if err := req.Validate(e.limits); err != nil {
		return nil, Info{}, err
	}
	version := e.node.AccessVersion()
	if err := e.authorize(ctx, identity, op, req); err != nil {
		return nil, Info{}, err
	}
	handle, err := e.handlerFor(ctx, identity, op, req)
	if err != nil {
		return nil, Info{}, err
	}
	if err := e.admitMutations(ctx, identity, req); err != nil {
		return nil, Info{}, err
	}
	if read.Level == raftnode.Stale {
		e.noteReader(req)
	}
	// A node's own broker audits its clients itself.
	isOfClient := identity.Kind != access.Node || op.admin
	// The process's log has only the administrative changes, so a commit costs nothing more unless there is an audit log.
	isAudited := isOfClient && (op.audited || (op.write && e.hasAuditLog))
	var resources string
	if isAudited && op.audited {
		resources = e.describeResources(ctx, req) // afterwards, a deleted topic would have no name
	}
	response, info, err := handle(context.WithValue(ctx, callerKey{}, identity), e, req, read)
	if bytes := inlineBytesOf(req); bytes > 0 && err == nil {
		e.inline.replicated.Add(bytes)
	}
	if !op.write && err == nil && e.node.AccessVersion() != version {
		// The read may have waited for a newer state with other ACLs, such as the first state of a wiped node. Its result must not
		// reach a caller whom that state denies.
		err = e.authorize(ctx, identity, op, req)
	}
	// A call that goes on to the new leader is audited there.
	if isAudited && !leaderChanged(op, read, err) {
		e.audit(ctx, identity, op, req, resources, response, err)
	}
	return response, info, err
}

type callerKey struct{}

// callerOf returns the identity for which run is executing a verb with ctx.
func callerOf(ctx context.Context) *access.Identity { return ctx.Value(callerKey{}).(*access.Identity) }

// accessChange is implemented by the responses to changes of users or permissions.
type accessChange interface{ Change() *ops.AccessChange }

// runAccessChange executes a change of users or permissions, and responds only once every reachable node enforces it. Otherwise a
// revoked password would still work for a moment after the command had succeeded.
func runAccessChange(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	// Applying an entry must be deterministic, so the proposer draws the random secret.
	if user, ok := req.(*ops.PutUserRequest); ok {
		keyed := *user
		req = &keyed
		keyed.DecoyKey = rand.Text()
	}
	response, info, err := runWrite(ctx, e, req, read)
	if err == nil {
		response.(accessChange).Change().Behind = e.node.AwaitEverywhere(ctx)
	}
	return response, info, err
}

// retriableIfStale replaces a denial by an error that makes the client try another node, if this node may lack the newest users and
// ACLs.
func (e *Embedded) retriableIfStale(err error) error {
	if e.node.Ready() != nil {
		return errCannotVerify
	}
	return err
}

var errCannotVerify = ops.Errorf(ops.NoLeader, problem.CannotVerifyCredentials)
