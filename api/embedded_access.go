package api

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Guard says who clients are and what they may do. Calls of this process may do everything, so a broker asks it first.
func (e *Embedded) Guard() *access.Guard { return e.guard }

// meets says whether a caller has one of the rights on the cluster.
func (e *Embedded) meets(by *access.Identity, n need) bool {
	return slices.ContainsFunc(n, func(o access.Operation) bool { return e.guard.Allows(by, o.Cluster()) })
}

// demand refuses a caller who has none of them.
func (e *Embedded) demand(by *access.Identity, n need) error {
	if by.Kind != access.Anonymous && e.meets(by, n[1:]) {
		return nil
	}
	return e.guard.Authorize(by, n[0].Cluster())
}

// authorize refuses a request that its caller may not make.
func (e *Embedded) authorize(ctx context.Context, by *access.Identity, op *operation, req ops.Request) error {
	if listsOwnTopics(by, req) {
		return e.guard.Check(by)
	}
	var topics []topicRight
	// Of a client without a user the least right is noted that would do, where a look at the state does not matter.
	if !e.meets(by, op.need) || (by.Kind == access.Anonymous && op.audited) {
		topics = topicRights(req)
	}
	if len(topics) == 0 {
		return e.demand(by, op.need)
	}
	rights, err := e.nameTopics(ctx, topics)
	for _, r := range rights {
		if r.Operation == access.Create && e.createsAnyTopic(by) && !e.guard.Reserves(r.Right) {
			continue
		}
		if err := e.guard.Authorize(by, r.Right); err != nil {
			if e.guard.Reserves(r.Right) && e.guard.Allows(by, access.Describe.Topic(r.Name)) {
				return err // the missing permission may be the cluster's, and the caller knows the name
			}
			return r.hideName(by, err)
		}
	}
	return err
}

func (e *Embedded) createsAnyTopic(by *access.Identity) bool {
	return by.Kind != access.Anonymous && e.guard.Allows(by, access.Create.Cluster())
}

// namedRight is a topicRight with the topic's name.
type namedRight struct {
	access.Right
	byID store.TopicID // zero where the caller gave the name
}

// hideName keeps a refusal from telling what an id stands for, or whether it does.
func (r *namedRight) hideName(by *access.Identity, err error) error {
	if r.byID.IsZero() || protocol.CodeOf(err) != ops.Unauthorized {
		return err
	}
	return ops.Errorf(ops.Unauthorized, "%s lacks the permission %s on TOPIC %s", by.Principal(), r.Operation, r.byID)
}

// nameTopics looks up the names that ACLs go by. An unknown id has the empty one, which only * covers.
func (e *Embedded) nameTopics(ctx context.Context, topics []topicRight) (rights []namedRight, err error) {
	_, err = e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		for _, t := range topics {
			topic, exists, err := tx.Topic(t.id)
			switch {
			case err != nil:
				return err
			case !exists && t.name != "":
				rights = append(rights, namedRight{Right: t.operation.Topic(t.name)})
			case t.operation == access.Create: // of one that exists: it adds partitions and sets configs
				rights = append(rights, namedRight{access.Alter.Topic(topic.Name), t.id},
					namedRight{access.AlterConfigs.Topic(topic.Name), t.id})
			default:
				rights = append(rights, namedRight{t.operation.Topic(topic.Name), t.id})
			}
		}
		return nil
	})
	return rights, err
}

// run carries out a decoded request on this node, if it is valid and its caller may make it.
func (e *Embedded) run(
	ctx context.Context, by *access.Identity, op *operation, req ops.Request, read raftnode.ReadOptions,
) (any, Info, error) {
	if err := req.Validate(e.limits); err != nil {
		return nil, Info{}, err
	}
	version := e.node.AccessVersion()
	if err := e.authorize(ctx, by, op, req); err != nil {
		return nil, Info{}, err
	}
	if read.Level == raftnode.Stale {
		e.noteReader(req)
	}
	answer, info, err := op.verb.run(context.WithValue(ctx, callerKey{}, by), e, req, read)
	if !op.write && err == nil && e.node.AccessVersion() != version {
		// The read may have waited for a newer state, such as the first one of a wiped node.
		err = e.authorize(ctx, by, op, req)
	}
	// A node's own broker audits its clients itself.
	if op.audited && (by.Kind != access.Node || op.admin) && !moved(op, read, err) {
		e.audit(by, op.name, req, answer, err)
	}
	return answer, info, err
}

type callerKey struct{}

// callerOf is who asked for the verb that runs with ctx.
func callerOf(ctx context.Context) *access.Identity { return ctx.Value(callerKey{}).(*access.Identity) }

// accessChange is the answer to a change of users or rights.
type accessChange interface{ Change() *ops.AccessChange }

// runAccessChange answers once the change holds on every node that can be reached.
func runAccessChange(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	if user, ok := req.(*ops.PutUserRequest); ok { // nothing below the log can draw a secret
		keyed := *user
		req = &keyed
		keyed.DecoyKey = rand.Text()
	}
	answer, info, err := runWrite(ctx, e, req, read)
	if err == nil {
		answer.(accessChange).Change().Behind = e.node.AwaitEverywhere(ctx)
	}
	return answer, info, err
}

// audit leaves a line about what was asked for and what came of it.
func (e *Embedded) audit(by *access.Identity, verb string, req ops.Request, answer any, err error) {
	outcome := outcomeOK
	if err != nil {
		outcome = err.Error()
	} else if c, ok := answer.(accessChange); ok && c.Change().Error != ops.None {
		outcome = string(c.Change().Error)
	}
	req, _ = ops.WithoutSecrets(req)
	request, err := wire.Append(wire.JSON, nil, req)
	if err != nil {
		request = []byte(err.Error())
	}
	e.guard.Audit(by, verb, string(request), outcome)
}

// retriableIfStale turns a refusal into advice to ask elsewhere while this node may lack the newest users and rights.
func (e *Embedded) retriableIfStale(err error) error {
	if e.node.Ready() != nil {
		return errUnsure
	}
	return err
}

var errUnsure = ops.Errorf(ops.NoLeader, "this node is not ready and cannot verify these credentials")
