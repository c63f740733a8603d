package tables

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
)

// Catalog serves the read-only part of the Iceberg REST catalog API.
type Catalog struct {
	plane Plane
	store Store
	guard *access.Guard
	loads *semaphore.Weighted
	mux   *http.ServeMux
}

var _ api.GuardedService = (*Catalog)(nil)

// catalogRoutes maps each endpoint, in the form that the config response announces, to a handler. This catalog uses no {prefix}.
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

// handle registers a route. The wrapper checks the caller and the namespace, calls serve, and writes the response or the error.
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

// Handler returns the handler for the requests of an authenticated caller.
func (c *Catalog) Handler(caller *access.Identity) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
	})
}

// reject returns the error for a request that matches no route.
func (*Catalog) reject(r *http.Request, _ *access.Identity) (any, error) {
	switch {
	case r.URL.Path == "/v1/oauth/tokens": // package api serves the token requests that have a grant
		return nil, &catalogError{http.StatusBadRequest, "BadRequestException",
			"this catalog issues no tokens without a form that has grant_type=client_credentials: " +
				"send that form, or give the engine a token from cpnode token create, or from your OAuth provider"}
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return nil, &catalogError{http.StatusNotFound, "NotFoundException", "this catalog has no such route"}
	}
	return nil, &catalogError{http.StatusNotAcceptable, "UnsupportedOperationException",
		"this catalog is read-only: its tables are written from their topics, and dropped with cpnode table drop"}
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}
