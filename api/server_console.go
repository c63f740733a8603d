package api

import (
	"context"
	"encoding/json"
	"net/http"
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
	// Configs may be nil.
	Configs func(context.Context, *console.Subject) ([]console.Config, error)
	// Schemas may be nil.
	Schemas ConsoleSchemas
	// Act previews or makes the change of a name. It must check permissions itself, or use plane, whose calls are the
	// user's. It may be nil.
	Act func(ctx context.Context, by *access.Identity, plane *Operations, name string, body []byte) (any, error)
}

const (
	// consolePath has the routes of package console. They take POST, to which the check of Origin applies.
	consolePath = "/ui/api/"
	// maxConsoleBody has room for a range of each partition.
	maxConsoleBody = 128 << 10
)

func (s *Server) addConsoleRoutes(routes map[string]route) {
	routes[consolePath+"cluster"] = consoleRoute(s, forObservers, func(ctx context.Context, _ *access.Identity, _ *struct{}) (any, error) {
		return s.embedded.describeCluster(ctx)
	})
	routes[consolePath+"history"] = consoleRoute(s, forObservers,
		func(_ context.Context, _ *access.Identity, r *console.Subject) (any, error) {
			return s.embedded.surveyor.History(r), nil
		})
	if s.config.Console == nil {
		return
	}
	routes[consolePath+"records"] = consoleRoute(s, nil, s.records)
	s.addSchemaRoutes(routes)
	routes[consolePath+"group"] = consoleRoute(s, forObservers,
		func(_ context.Context, _ *access.Identity, r *console.GroupRequest) (any, error) {
			return s.config.Console.Group(r.GroupID)
		})
	if configs := s.config.Console.Configs; configs != nil {
		routes[consolePath+"configs"] = consoleRoute(s, forObservers,
			func(ctx context.Context, _ *access.Identity, r *console.Subject) (any, error) { return configs(ctx, r) })
	}
}

func consoleRoute[Req any](s *Server, n need, call func(context.Context, *access.Identity, *Req) (any, error)) route {
	return route{[]string{http.MethodPost}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		by := s.admit(w, r, n)
		if by == nil {
			return
		}
		request := new(Req)
		decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxConsoleBody))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(request); err != nil {
			s.refuse(w, r, ops.Errorf(ops.InvalidRequest, "body: %v", err))
			return
		}
		response, err := call(r.Context(), by, request)
		s.sendToConsole(w, r, response, err)
	}}
}

func (s *Server) sendToConsole(w http.ResponseWriter, r *http.Request, response any, err error) {
	if err != nil {
		if _, foreseen := protocol.ErrorFor(err); !foreseen {
			s.embedded.logger.Error("a request of the web UI failed", "path", r.URL.Path, "error", err)
		}
		s.refuse(w, r, err)
		return
	}
	// A client that does not read must not hold a page of records for long.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(headerTimeout))
	sendJSON(w, http.StatusOK, response)
}

// records needs what a Fetch needs. No permission on the cluster will do.
func (s *Server) records(ctx context.Context, by *access.Identity, r *console.RecordsRequest) (any, error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	guard := s.embedded.guard
	right := access.Read.Topic(r.Topic)
	version := guard.Version()
	if err := guard.Authorize(by, right); err != nil {
		return nil, err
	}
	if schemas := s.config.Console.Schemas; schemas != nil {
		r.Decode = func(page *console.RecordsPage) { schemas.Decode(ctx, by, r, page) }
	}
	page, err := s.config.Console.Records(ctx, r)
	if err == nil && guard.Version() != version { // the records may be of a newer state than the permission
		err = guard.Authorize(by, right)
	}
	if err == nil && r.Decode != nil {
		r.Decode(page)
	}
	return page, err
}
