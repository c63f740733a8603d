package api

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// fromBrokerKey marks the context of a call whose caller says that it is a broker without disks.
type fromBrokerKey struct{}

// isFromBroker reports whether a caller claims to be a stateless broker, and has a broker's permission.
func (e *Embedded) isFromBroker(ctx context.Context, identity *access.Identity) bool {
	return ctx.Value(fromBrokerKey{}) != nil && e.guard.Allows(identity, access.ClusterAction.Cluster())
}

// audit records a request that was executed, without its secrets. resources is what describeResources has returned before that.
func (e *Embedded) audit(
	ctx context.Context, identity *access.Identity, op *operation, req ops.Request, resources string, response any, err error,
) {
	event := access.AuditEvent{Kind: e.kindOfChange(ctx, identity), Action: op.name, Resource: resources}
	switch {
	case op.name == commitFilesName: // each of its files is a call of its own
		return
	case op.audited:
		if isDryRun(req) {
			return
		}
		event.Resource = cmp.Or(e.describeOutcome(ctx, req, response), resources)
		event.Details = describeRequest(req)
		event.Outcome = outcomeOf(response, err)
	// A node of release 0.8.0 that has no state yet forwards its own calls as anonymous ones without an address.
	case identity.Kind != access.Node && (identity.Kind != access.Anonymous || identity.Host.IsValid()):
		// Brokers commit all day. But the log must show if somebody else does, or rewrites a group's offsets.
		event.Routine = true
		event.Outcome = string(cmp.Or(protocol.CodeOf(err), access.AuditOK))
		if event.Kind == access.AuditChange && storesOffsets(req) {
			event.Resource = e.describeResources(ctx, req)
			event.Details = describeRequest(req)
		}
	default:
		return
	}
	e.guard.Record(identity, event)
}

// kindOfChange tells the calls of a broker without disks, which has recorded the change with the client who asked for it. That
// claim only relabels the event.
func (e *Embedded) kindOfChange(ctx context.Context, identity *access.Identity) access.AuditKind {
	if e.isFromBroker(ctx, identity) {
		return access.AuditRelay
	}
	return access.AuditChange
}

// auditUnanswered records a change that this node has forwarded without getting a response. If the leader has died, the change may
// have been made although the leader's log lacks it.
func (e *Embedded) auditUnanswered(ctx context.Context, c *wireCall, err error) {
	req := c.op.newRequest()
	if c.identity.Kind == access.Node || wire.Decode(c.in, c.body, req, wire.Limits{MaxItems: e.limits.MaxElements(req)}) != nil {
		return
	}
	if c.fromBroker {
		ctx = context.WithValue(ctx, fromBrokerKey{}, true)
	}
	resources := e.describeResources(context.WithoutCancel(ctx), req)
	e.audit(ctx, c.identity, c.op, req, resources, nil, err)
}

// storesOffsets reports whether a request stores the offsets of a group.
func storesOffsets(req ops.Request) bool {
	switch req.(type) {
	case *ops.CommitOffsetsRequest, *ops.CopyOffsetsRequest, *ops.AlterSharePartitionsRequest:
		return true
	}
	return false
}

func isDryRun(req ops.Request) bool {
	field := reflect.Indirect(reflect.ValueOf(req)).FieldByName("DryRun")
	return field.IsValid() && field.Bool()
}

func describeRequest(req ops.Request) string {
	req, _ = ops.WithoutSecrets(req)
	text, err := wire.Append(wire.JSON, nil, req)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// outcomeOf also finds the errors that a response holds: its own, or those of its items.
func outcomeOf(response any, err error) string {
	if err != nil {
		return err.Error()
	}
	codes := codesIn(reflect.ValueOf(response), nil)
	failed := slices.DeleteFunc(slices.Clone(codes), func(code ops.Code) bool { return code == ops.None || code == "" })
	switch len(failed) {
	case 0:
		return access.AuditOK
	case len(codes):
		return string(failed[0])
	}
	return fmt.Sprintf("%s, except for %d of %d: %s", access.AuditOK, len(failed), len(codes), failed[0])
}

// codesIn appends the error codes of a response, at any depth.
func codesIn(v reflect.Value, codes []ops.Code) []ops.Code {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		if v.Type() == reflect.TypeFor[ops.Code]() {
			codes = append(codes, ops.Code(v.String()))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			codes = codesIn(field, codes)
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = codesIn(v.Index(i), codes)
		}
	}
	return codes
}
