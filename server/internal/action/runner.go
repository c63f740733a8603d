// Package action performs the changes that a user requests in the web UI.
//
// The package checks no permissions and writes no state itself. The package renders the plans of admin as the requesting user: topics and
// ACLs go through the control plane's operations, records and groups through the node's broker, and schemas through the registry's REST
// API. An action therefore has the same guards, quotas and audit events as the equivalent command.
//
// A request is first prepared, which yields a plan. A plan that has a question or a warning is applied only if the request carries the
// [Confirmation] of an equal plan. The node keeps no state between the preview request and the confirming request. A plan's facts are the
// values on which its preview depends. If the facts change before the user confirms, the user is asked again.
package action

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/schemaview"
)

const (
	// timeout bounds a request. A record that is in flight gets 10 s more, and the web UI waits longer than the sum of both.
	timeout = 20 * time.Second
	// maxConcurrent is how many requests run concurrently.
	maxConcurrent = 8
	// listName is the name of the request that lists the actions available on this node.
	listName = "list"
)

// Config holds the facilities of a node that actions use.
type Config struct {
	ReadOnly bool
	// Dial connects to the node's broker as a user. Dial is nil on a node without a Kafka listener.
	Dial func(*access.Identity) (net.Conn, error)
	// Schemas is nil on a node without a schema registry.
	Schemas *schemaview.View
	// Audit records a user's event. Only actions that produce records need Audit, because the audit log does not record individual records
	// from Kafka clients.
	Audit func(*access.Identity, access.AuditEvent)
	// Viewer returns what a user may see and do.
	Viewer func(*access.Identity, *console.ViewerRequest) *console.Viewer
	// Records reads a topic's records, and DeadLetters the status of a share group's dead-letter topic. These functions and GroupTypes
	// check no permissions, so a plan calls them only after the user has described the topic, the group or the group's config.
	Records     func(context.Context, *console.RecordsRequest) (*console.RecordsPage, error)
	DeadLetters func(group string) (*console.DeadLetters, error)
	GroupTypes  func(group string) (*console.GroupTypes, error)
	// CatchUp blocks until the node's local state includes the change that was just made.
	CatchUp func(context.Context)
}

// Runner runs the web UI's actions. It is safe for concurrent use.
type Runner struct {
	config  Config
	running *semaphore.Weighted
}

// NewRunner returns the Runner of a node.
func NewRunner(c Config) *Runner { return &Runner{c, semaphore.NewWeighted(maxConcurrent)} }

// preparer builds the plan for an input, without changing anything.
type preparer func(ctx context.Context, s *session, input []byte) (*plan, error)

// kind is one action.
type kind struct {
	prepare preparer
	// unavailable returns why a node cannot perform the action, or "". The field is nil if every node can perform the action.
	unavailable func(*Config) string
}

var kinds = map[string]kind{
	"create-topic":    {decoded(createTopic), nil},
	"alter-topic":     {decoded(alterTopic), nil},
	"delete-topic":    {decoded(deleteTopic), nil},
	"undelete-topic":  {decoded(undeleteTopic), nil},
	"produce":         {decoded(produce), requireBroker},
	"resend":          {decoded(resend), requireBroker},
	"alter-group":     {decoded(alterGroup), requireBroker},
	"create-acls":     {decoded(createACLs), nil},
	"delete-acl":      {decoded(deleteACL), nil},
	"reset-group":     {decoded(resetGroup), requireBroker},
	"delete-group":    {decoded(deleteGroup), requireBroker},
	"register-schema": {decoded(registerSchema), requireOwnRegistry},
}

// decoded returns a preparer that decodes the JSON input and then calls prepare.
func decoded[Input any](prepare func(context.Context, *session, *Input) (*plan, error)) preparer {
	return func(ctx context.Context, s *session, text []byte) (*plan, error) {
		input := new(Input)
		if err := decode(text, input); err != nil {
			return nil, fmt.Errorf("input: %w", err)
		}
		return prepare(ctx, s, input)
	}
}

func decode(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

func (k kind) whyUnavailable(c *Config) string {
	if k.unavailable == nil {
		return ""
	}
	return k.unavailable(c)
}

// offer is the response to listName.
type offer struct {
	ReadOnly bool `json:"read_only"`
	// Unavailable maps each action that this node cannot perform to the reason.
	Unavailable map[string]string `json:"unavailable"`
}

// offer reports whether the web UI is read-only, and which actions this node cannot perform.
func (r *Runner) offer() offer {
	o := offer{r.config.ReadOnly, map[string]string{}}
	for name, k := range kinds {
		if why := k.whyUnavailable(&r.config); why != "" {
			o.Unavailable[name] = why
		}
	}
	return o
}

// Act implements api.Console.Act. Act returns a preview of the named action, or applies the action if the action is confirmed or needs no
// confirmation. plane runs the control plane's operations as the user by.
func (r *Runner) Act(ctx context.Context, by *access.Identity, plane *api.Operations, name string, body []byte) (any, error) {
	k, known := kinds[name]
	switch {
	case name == listName:
		return r.offer(), nil
	case !known:
		return nil, ops.Errorf(ops.UnknownOperation, "no such action %.100q", name)
	case r.config.ReadOnly:
		return nil, ops.Errorf(ops.Unauthorized, "the web UI of this node changes nothing, because `ui.read.only` is set")
	}
	if why := k.whyUnavailable(&r.config); why != "" {
		return nil, ops.Errorf(ops.InvalidRequest, "%s", why)
	}
	var request Request
	if err := decode(body, &request); err != nil {
		return nil, ops.Errorf(ops.InvalidRequest, "body: %v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if r.running.Acquire(ctx, 1) != nil {
		return nil, ops.Errorf(ops.Overloaded, "this node is busy with other actions, and nothing was changed")
	}
	defer r.running.Release(1)
	s := &session{config: &r.config, user: by, plane: userPlane{plane, by, &r.config}}
	defer s.close()
	return s.run(ctx, k, &request)
}

// session holds the resources of one user request.
type session struct {
	config *Config
	user   *access.Identity
	plane  userPlane
	client *kafkaclient.Client // nil before the first call of kafka
}

// userPlane is a topicadmin.UserPlane.
type userPlane struct {
	*api.Operations
	user   *access.Identity
	config *Config
}

// Viewer returns what the user may see and do, and never fails.
func (p userPlane) Viewer(_ context.Context, r *console.ViewerRequest) (*console.Viewer, error) {
	return p.config.Viewer(p.user, r), nil
}

// FirstOffsets searches this node's state, once that is current.
func (p userPlane) FirstOffsets(ctx context.Context, r *console.FirstOffsetsRequest) (*console.FirstOffsets, error) {
	p.config.CatchUp(ctx)
	return r.Search(ctx, p.config.Records)
}

// run prepares an action. The response is the preview if the user has yet to confirm the plan, and otherwise run applies the plan.
func (s *session) run(ctx context.Context, k kind, request *Request) (*Response, error) {
	p, err := k.prepare(ctx, s, request.Input)
	if err != nil && ctx.Err() != nil {
		return nil, ops.Errorf(ops.Overloaded, "the cluster did not respond within %s, and nothing was changed: %v", timeout, err)
	}
	if err != nil {
		return nil, refusal(err)
	}
	if confirmed := p.acceptConfirmation(request); !confirmed {
		return p.ask(request), nil
	}
	done, err := p.apply(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, ops.Errorf(ops.OutcomeUnknown,
			"the cluster did not respond within %s, so the change may or may not have been made", timeout)
	}
	if err != nil {
		return nil, refusal(err)
	}
	// Wait until this node's state includes the change, so that the web UI's next read shows the change.
	s.config.CatchUp(ctx)
	return &Response{Done: done}, nil
}

// requireBroker returns why actions that need a broker are unavailable, or "" if the node has a Kafka listener.
func requireBroker(c *Config) string {
	if c.Dial != nil {
		return ""
	}
	return "this node has no Kafka listener, so it cannot produce records or change groups: " +
		"open the web UI of a node with `kafka.listen.addr`, or use the command line"
}

// kafka returns a Kafka client that has the user's permissions and quotas.
func (s *session) kafka(ctx context.Context) (_ *kafkaclient.Client, err error) {
	// Owner is the identity of a request through the socket in the data directory.
	if s.user.Kind == access.Owner {
		return nil, errors.New("the socket in the data directory does not authenticate a Kafka user")
	}
	s.client, err = kafkaclient.ConnectThrough(ctx, "cpnode-ui", func() (net.Conn, error) { return s.config.Dial(s.user) })
	if err != nil {
		return nil, fmt.Errorf("the broker of this node is not available: %w", err)
	}
	s.client.UseNode(func(ctx context.Context, group string) (*console.GroupTypes, error) {
		s.config.CatchUp(ctx)
		return s.config.GroupTypes(group)
	})
	return s.client, nil
}

func (s *session) close() {
	if s.client != nil {
		s.client.Close()
	}
}
