package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// Console is what the web UI needs from the packages above this one. The server checks permissions and requests.
type Console struct {
	Records func(context.Context, *console.RecordsRequest) (*console.RecordsPage, error)
	Group   func(id string) (*console.Group, error)
	// Export runs a search, and returns its records as JSON lines. It may be nil.
	Export func(context.Context, *console.RecordsRequest) (*console.Export, error)
	// GroupTypes may be nil.
	GroupTypes func(id string) (*console.GroupTypes, error)
	// CheckGroupConfig returns why the node's broker would reject a change of a group's config. It may be nil.
	CheckGroupConfig func(current, set map[string]string) error
	// Configs may be nil.
	Configs func(context.Context, *console.Subject) ([]console.Config, error)
	// TableRows takes a table that has a commit. It is nil on a node without a store for tables.
	TableRows func(context.Context, *ops.TableInfo) (*console.TableRows, error)
	// Schemas may be nil.
	Schemas ConsoleSchemas
	// Act previews or makes the named change. It must check permissions itself, or use plane, which calls on behalf of the user. It may
	// be nil.
	Act func(ctx context.Context, by *access.Identity, plane *Operations, name string, body []byte) (any, error)
}

const (
	// consolePath is the prefix of the web UI's routes. They all use POST, so that the check of Origin applies to them.
	consolePath = "/ui/api/"
	// maxConsoleBody has room for a range of each partition.
	maxConsoleBody = 128 << 10
	// maxAuditedRanges bounds the offsets that the audit log has of a read.
	maxAuditedRanges = 16
	// maxShownMembers bounds what the page of a group loads at each refresh.
	maxShownMembers = 1000
)

// addConsoleRoutes adds the routes from which the web UI reads. Those for records, schemas, groups and configs exist only if the
// server has a Console.
func (s *Server) addConsoleRoutes(routes map[string]route) {
	s.addFilteredRoutes(routes)
	routes[consolePath+"viewer"] = consoleRoute(s, nil, s.viewer)
	routes[consolePath+"group-ids"] = consoleRoute(s, nil, s.groupIDs)
	routes[consolePath+"cluster"] = consoleRoute(s, forObservers, s.cluster)
	routes[consolePath+"client-problems"] = consoleRoute(s, nil, s.clientProblems)
	routes[consolePath+"history"] = consoleRoute(s, nil, s.history)
	if s.config.Console == nil {
		return
	}
	routes[consolePath+"records"] = consoleRoute(s, nil, s.records)
	routes[consolePath+"first-offsets"] = consoleRoute(s, nil, s.firstOffsets)
	routes[consolePath+"table-rows"] = consoleRoute(s, nil, s.tableRows)
	s.addSchemaRoutes(routes)
	routes[consolePath+"group"] = consoleRoute(s, nil, s.group)
	routes[consolePath+"groups"] = consoleRoute(s, nil, s.listGroups)
	if s.config.Console.Export != nil {
		routes[consolePath+"export"] = consoleRoute(s, nil, s.exportRecords)
	}
	if s.config.Console.CheckGroupConfig != nil {
		routes[consolePath+"check-group-config"] = consoleRoute(s, forObservers, s.checkGroupConfig)
	}
	if s.config.Console.GroupTypes != nil {
		routes[consolePath+"group-types"] = consoleRoute(s, nil, s.groupTypes)
	}
	if s.config.Console.Configs != nil {
		routes[consolePath+"configs"] = consoleRoute(s, nil, s.configs)
	}
}

// cluster returns the nodes and brokers. It leaves out their traffic by topic, which the web UI shows only as part of the bill.
func (s *Server) cluster(ctx context.Context, _ *access.Identity, _ *struct{}) (any, error) {
	c, err := s.embedded.describeCluster(ctx)
	dropTopics := func(u *console.Usage) {
		if u != nil && u.Flows != nil {
			u.Flows.Topics = nil
			u.Flows.Problems = console.ClientProblems{} // clientProblems filters them
		}
	}
	for _, n := range c.Nodes {
		dropTopics(n.Usage)
	}
	for _, b := range c.Brokers {
		dropTopics(b.Usage)
	}
	return c, err
}

// rightToSee returns the permission for the history or the configs of a subject.
func rightToSee(r *console.Subject) access.Right {
	switch {
	case r.Topic != "":
		return access.Describe.Topic(r.Topic)
	case r.GroupID != nil:
		return access.Describe.Group(*r.GroupID)
	}
	return access.Describe.Cluster()
}

// history returns the charts of a subject. Those of a group are sums over its topics, so the user must see all of them.
func (s *Server) history(_ context.Context, identity *access.Identity, r *console.Subject) (any, error) {
	v := s.embedded.visibilityOf(identity)
	right := rightToSee(r)
	if err := v.require(right, "ui-history"); err != nil {
		return nil, err
	}
	history := s.embedded.surveyor.History(r) // first, so that it covers no topic that is not checked
	if right.ResourceType == ops.ResourceGroup && slices.ContainsFunc(s.embedded.surveyor.TopicsInHistory(right.Name), v.hidesTopic) {
		return nil, ops.Errorf(ops.Unauthorized, "the history of this group includes topics that you may not describe")
	}
	return history, nil
}

func (s *Server) configs(ctx context.Context, identity *access.Identity, r *console.Subject) (any, error) {
	if err := s.embedded.visibilityOf(identity).require(rightToSee(r), "ui-configs"); err != nil {
		return nil, err
	}
	return s.config.Console.Configs(ctx, r)
}

// groupTypes requires Describe or DescribeConfigs on the group. The permissions to reset the group and to alter its config each imply
// only one of the two.
func (s *Server) groupTypes(_ context.Context, identity *access.Identity, r *console.GroupRequest) (any, error) {
	if !s.embedded.guard.Allows(identity, access.DescribeConfigs.Group(r.GroupID)) {
		if err := s.embedded.visibilityOf(identity).require(access.Describe.Group(r.GroupID), "ui-group-types"); err != nil {
			return nil, err
		}
	}
	return s.config.Console.GroupTypes(r.GroupID)
}

// firstOffsets reveals only offsets, so it requires Describe on the topic, like Kafka's ListOffsets.
func (s *Server) firstOffsets(ctx context.Context, identity *access.Identity, r *console.FirstOffsetsRequest) (any, error) {
	if err := s.embedded.visibilityOf(identity).require(access.Describe.Topic(r.Topic), "ui-first-offsets"); err != nil {
		return nil, err
	}
	return r.Search(ctx, s.config.Console.Records)
}

func (s *Server) checkGroupConfig(_ context.Context, _ *access.Identity, r *console.GroupConfigCheck) (any, error) {
	if err := s.config.Console.CheckGroupConfig(r.Current, r.Set); err != nil {
		return nil, ops.Errorf(ops.InvalidRequest, "%v", err)
	}
	return struct{}{}, nil
}

// group returns the members of a group, with their partitions of the topics that the user may see.
func (s *Server) group(_ context.Context, identity *access.Identity, r *console.GroupRequest) (any, error) {
	v := s.embedded.visibilityOf(identity)
	if err := v.require(access.Describe.Group(r.GroupID), "ui-group"); err != nil {
		return nil, err
	}
	return s.visibleGroup(v, r)
}

// visibleGroup is group without the check of the permission on the group.
func (s *Server) visibleGroup(v visibility, r *console.GroupRequest) (*console.Group, error) {
	g, err := s.config.Console.Group(r.GroupID)
	if err != nil || g == nil {
		return g, err
	}
	visible := *g
	v.restrictStatus(&visible)
	visible.Members = slices.Clone(g.Members)
	if !r.AllMembers {
		visible.Members = visible.Members[:min(len(g.Members), maxShownMembers)]
	}
	for i := range visible.Members {
		m := &visible.Members[i]
		m.Assigned = slices.DeleteFunc(slices.Clone(m.Assigned), func(a console.Assignment) bool { return v.hidesTopic(a.Topic) })
	}
	return &visible, nil
}

// consoleRoute returns a route that authenticates the caller, checks n unless it is nil, decodes the JSON body and passes it to call.
func consoleRoute[Req any](s *Server, n need, call func(context.Context, *access.Identity, *Req) (any, error)) route {
	return route{[]string{http.MethodPost}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		identity := s.admit(w, r, n)
		if identity == nil {
			return
		}
		request := new(Req)
		decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxConsoleBody))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(request); err != nil {
			s.reject(w, r, ops.Errorf(ops.InvalidRequest, "body: %v", err))
			return
		}
		if asksForLinearizable(r) {
			if err := s.embedded.CatchUp(r.Context()); err != nil {
				s.sendToConsole(w, r, nil, err)
				return
			}
		}
		response, err := call(r.Context(), identity, request)
		s.sendToConsole(w, r, response, err)
	}}
}

// sendToConsole sends the result of a web UI's call, and logs an unexpected error.
func (s *Server) sendToConsole(w http.ResponseWriter, r *http.Request, response any, err error) {
	if err != nil {
		if _, expected := protocol.ErrorFor(err); !expected {
			s.embedded.logger.Error("a request of the web UI failed", "path", r.URL.Path, "error", err)
		}
		s.reject(w, r, err)
		return
	}
	// A client that does not read must not hold a page of records for long.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(headerTimeout))
	sendJSON(w, http.StatusOK, response)
}

// records returns a page of a topic's records. Like a Fetch, it requires Read on the topic, which no permission on the cluster
// replaces.
func (s *Server) records(ctx context.Context, identity *access.Identity, r *console.RecordsRequest) (any, error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	guard := s.embedded.guard
	permission := access.Read.Topic(r.Topic)
	version := guard.Version()
	if err := guard.AuthorizeRequest(identity, permission, "ui-records"); err != nil {
		return nil, err
	}
	// A page that follows a topic asks every second.
	guard.Record(identity, access.AuditEvent{
		Kind: access.AuditRead, Action: "ui-records", Resource: fmt.Sprintf("%s %q", ops.ResourceTopic, r.Topic),
		Details: fmt.Sprintf("%+v", r.Ranges[:min(len(r.Ranges), maxAuditedRanges)]), Outcome: access.AuditOK, Routine: true,
	})
	if schemas := s.config.Console.Schemas; schemas != nil {
		r.Decode = schemas.Decoder(ctx, identity, r.Topic)
	}
	page, err := s.config.Console.Records(ctx, r)
	// The records may come from a newer state, in which the permission has been revoked.
	if err == nil && guard.Version() != version {
		err = guard.Authorize(identity, permission)
	}
	if err == nil && r.Decode != nil {
		r.Decode(page.Records, r.FieldBytes)
	}
	return page, err
}
