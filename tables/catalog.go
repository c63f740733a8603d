package tables

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// maxLoads bounds the metadata files that are read at a time.
const maxLoads = 32

// loadAction is the name of a load in the audit log.
const loadAction = "load-table"

// Catalog serves the reading part of Iceberg's REST catalog.
type Catalog struct {
	plane Plane
	store Store
	guard *access.Guard
	loads *semaphore.Weighted
	mux   *http.ServeMux
}

var _ api.GuardedService = (*Catalog)(nil)

// catalogRoutes are in the form in which the catalog announces them. It has no prefix.
var catalogRoutes = map[string]func(*Catalog, *http.Request, *access.Identity) (any, error){
	"GET /v1/{prefix}/namespaces":                            (*Catalog).listNamespaces,
	"GET /v1/{prefix}/namespaces/{namespace}":                (*Catalog).loadNamespace,
	"HEAD /v1/{prefix}/namespaces/{namespace}":               (*Catalog).loadNamespace,
	"GET /v1/{prefix}/namespaces/{namespace}/tables":         (*Catalog).listTables,
	"GET /v1/{prefix}/namespaces/{namespace}/tables/{table}": (*Catalog).loadTable,

	"HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}": (*Catalog).tableExists,
}

type object = map[string]any

type callerKey struct{}

// NewCatalog returns the catalog of a node.
func NewCatalog(plane Plane, store Store, guard *access.Guard) *Catalog {
	c := &Catalog{plane: plane, store: store, guard: guard, loads: semaphore.NewWeighted(maxLoads), mux: http.NewServeMux()}
	var endpoints []string
	for route, serve := range catalogRoutes {
		endpoints = append(endpoints, route)
		c.handle(strings.Replace(route, "/{prefix}", "", 1), serve)
	}
	slices.Sort(endpoints)
	c.handle("GET /v1/config", func(*Catalog, *http.Request, *access.Identity) (any, error) {
		return object{"defaults": object{}, "overrides": object{}, "endpoints": endpoints}, nil
	})
	c.handle("/", (*Catalog).reject)
	return c
}

func (c *Catalog) handle(pattern string, serve func(*Catalog, *http.Request, *access.Identity) (any, error)) {
	c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		caller := r.Context().Value(callerKey{}).(*access.Identity)
		var response any
		err := cmp.Or(c.guard.Check(caller), checkNamespace(r.PathValue("namespace")))
		if err == nil {
			response, err = serve(c, r, caller)
		}
		switch {
		case err != nil:
			c.WriteError(w, err)
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNoContent)
		default:
			writeJSON(w, http.StatusOK, response)
		}
	})
}

// Handler serves the requests of an authenticated caller.
func (c *Catalog) Handler(caller *access.Identity) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
	})
}

func (*Catalog) reject(r *http.Request, _ *access.Identity) (any, error) {
	switch {
	case r.URL.Path == "/v1/oauth/tokens":
		return nil, &catalogError{http.StatusBadRequest, "BadRequestException",
			"this catalog issues no tokens: give the engine one from cpnode token create, or from your OAuth provider"}
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return nil, &catalogError{http.StatusNotFound, "NotFoundException", "this catalog has no such route"}
	}
	return nil, &catalogError{http.StatusNotAcceptable, "UnsupportedOperationException",
		"this catalog is read-only: its tables are written from their topics, and dropped with cpnode table drop"}
}

func checkNamespace(name string) error {
	if name == "" || strings.EqualFold(name, Namespace) {
		return nil
	}
	return &catalogError{http.StatusNotFound, "NoSuchNamespaceException", "all tables are in the namespace " + Namespace}
}

func (*Catalog) listNamespaces(r *http.Request, _ *access.Identity) (any, error) {
	if parent := r.URL.Query().Get("parent"); parent != "" {
		return object{"namespaces": [][]string{}}, checkNamespace(parent)
	}
	return object{"namespaces": [][]string{{Namespace}}}, nil
}

func (*Catalog) loadNamespace(*http.Request, *access.Identity) (any, error) {
	return object{"namespace": []string{Namespace}, "properties": object{}}, nil
}

func (c *Catalog) listTables(r *http.Request, caller *access.Identity) (any, error) {
	listed, err := list(r.Context(), c.plane)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(listed.Tables, func(a, b ops.TableInfo) int { return cmp.Compare(a.Name, b.Name) })
	identifiers := []object{}
	for _, t := range listed.Tables {
		if !isDropped(&t) && t.Version > 0 && c.guard.Allows(caller, access.Describe.Topic(t.TopicName)) {
			identifiers = append(identifiers, object{"namespace": []string{Namespace}, "name": t.Name})
		}
	}
	return object{"identifiers": identifiers}, nil
}

// find returns the table of a request. One that the caller may not describe does not exist for them, but the audit log has the
// denial of that action.
func (c *Catalog) find(r *http.Request, caller *access.Identity, action string) (*ops.TableInfo, error) {
	name := strings.ToLower(r.PathValue("table"))
	missing := &catalogError{http.StatusNotFound, "NoSuchTableException", fmt.Sprintf("there is no table %s.%.200s", Namespace, name)}
	if c.plane.FeatureLevel() < ops.TablesLevel || ops.CheckTopicName(name) != nil {
		return nil, missing
	}
	request := &ops.DescribeTableRequest{Name: name}
	t, err := c.plane.DescribeTable(r.Context(), request)
	if err != nil { // queries go on without a leader
		t, err = c.plane.DescribeTable(r.Context(), request, api.Stale())
	}
	switch {
	case err != nil:
		return nil, err
	case t.Error != ops.None || c.authorize(caller, access.Describe, &t.TableInfo, action) != nil:
		return nil, missing
	case t.Version == 0:
		missing.message += " yet: cpnode table describe says what it waits for"
		return nil, missing
	}
	return &t.TableInfo, nil
}

// authorize checks a permission on the topic of a table. The denial names the table too, whose name may differ from the topic's.
func (c *Catalog) authorize(caller *access.Identity, operation access.Operation, t *ops.TableInfo, action string) error {
	return c.guard.AuthorizeRequest(caller, operation.Topic(t.TopicName), fmt.Sprintf("%s %q", action, t.Name))
}

func (c *Catalog) tableExists(r *http.Request, caller *access.Identity) (any, error) {
	return c.find(r, caller, "table-exists")
}

// loadedTable is the catalog's response for a table.
type loadedTable struct {
	Location string            `json:"metadata-location"`
	Metadata json.RawMessage   `json:"metadata"`
	Config   map[string]string `json:"config"`
}

func (c *Catalog) loadTable(r *http.Request, caller *access.Identity) (any, error) {
	t, err := c.find(r, caller, loadAction)
	if err == nil {
		err = c.authorize(caller, access.Read, t, loadAction)
	}
	if err == nil {
		err = c.loads.Acquire(r.Context(), 1)
	}
	if err != nil {
		return nil, err
	}
	defer c.loads.Release(1)
	folder := c.store.folderOf(t)
	metadata, _, err := folder.ReadMetadata(r.Context(), t.Metadata)
	if err != nil {
		return nil, explainLoad(folder, t, err)
	}
	c.guard.Record(caller, access.AuditEvent{
		Kind: access.AuditRead, Action: loadAction, Resource: fmt.Sprintf("TABLE %q, %s %q", t.Name, ops.ResourceTopic, t.TopicName),
		Details: fmt.Sprintf("table %s, version %d", t.TableID, t.Version), Outcome: access.AuditOK, Routine: true,
	})
	content, err := metadata.Encode()
	return &loadedTable{t.Location + "/" + t.Metadata, content, map[string]string{}}, err
}

// catalogError is an error in the terms of Iceberg's specification.
type catalogError struct {
	status        int
	kind, message string
}

func (e *catalogError) Error() string { return e.message }

// WriteError responds with an error in the catalog's form.
func (*Catalog) WriteError(w http.ResponseWriter, err error) {
	e, isOwn := errors.AsType[*catalogError](err)
	switch {
	case isOwn:
	case ops.HasCode(err, ops.Unauthenticated):
		e = &catalogError{http.StatusUnauthorized, "NotAuthorizedException", err.Error()}
	case ops.HasCode(err, ops.Unauthorized):
		e = &catalogError{http.StatusForbidden, "ForbiddenException", err.Error()}
	case ops.HasCode(err, ops.InvalidRequest):
		e = &catalogError{http.StatusBadRequest, "BadRequestException", err.Error()}
	default:
		e = &catalogError{http.StatusServiceUnavailable, "ServiceUnavailableException", err.Error()}
	}
	writeJSON(w, e.status, object{"error": object{"message": e.message, "type": e.kind, "code": e.status}})
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // it fails only if the client has left
}
