package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/catalog"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// requestTimeout bounds the wait for the control plane, the topic and the parsers.
const requestTimeout = 10 * time.Second

// API serves the routes. It is safe for concurrent use.
type API struct {
	journal  *journal.Journal
	catalog  *catalog.Catalog
	guard    *access.Guard
	logger   *slog.Logger
	failures lograte.Lines
	mux      *http.ServeMux
	bodies   *budget.Budget
	turns    turns
	requests *prometheus.CounterVec
}

// New returns the API of the registry in j. registerer may be nil.
func New(j *journal.Journal, guard *access.Guard, logger *slog.Logger, registerer prometheus.Registerer) *API {
	a := &API{
		journal: j, catalog: catalog.New(), guard: guard, logger: logger, mux: http.NewServeMux(),
		bodies: budget.New(bodyMemory, maxBodyBytes),
		requests: promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{Name: "cpnode_schema_registry_requests_total",
			Help: "Requests to the schema registry, by HTTP status."}, []string{"status"}),
	}
	a.requests.WithLabelValues(strconv.Itoa(http.StatusOK))
	for path, handlers := range routes {
		a.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { a.serve(w, r, handlers) })
	}
	for path, feature := range unsupportedRoutes {
		refuse := func(w http.ResponseWriter, _ *http.Request) { a.WriteError(w, refusal.Unsupported(feature)) }
		a.mux.HandleFunc(path, refuse)
		a.mux.HandleFunc(path+"/{rest...}", refuse)
	}
	a.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		a.WriteError(w, refusal.NoRoute.Errorf("HTTP 404 Not Found"))
	})
	return a
}

// handler returns the body of the response: a rawText, a versionList, or a value for encoding/json.
type handler func(*request) (any, error)

// rawText is a schema that is the whole body.
type rawText string

// methods are the handlers of one path.
type methods map[string]handler

var routes = map[string]methods{
	"/{$}":      {"GET": constant(struct{}{})},
	"/contexts": {"GET": constant([]string{"."})},

	"/schemas":                   {"GET": (*request).listSchemas},
	"/schemas/types":             {"GET": constant([]string{"AVRO", "JSON", "PROTOBUF"})},
	"/schemas/ids/{id}":          {"GET": (*request).getByID},
	"/schemas/ids/{id}/schema":   {"GET": (*request).getTextByID},
	"/schemas/ids/{id}/subjects": {"GET": (*request).listSubjectsOfID},
	"/schemas/ids/{id}/versions": {"GET": (*request).listVersionsOfID},
	"/schemas/guids/{guid}":      {"GET": (*request).getByGUID},
	"/schemas/guids/{guid}/ids":  {"GET": (*request).listIDsOfGUID},

	"/subjects":                                           {"GET": (*request).listSubjects},
	"/subjects/{subject}":                                 {"POST": (*request).lookUp, "DELETE": (*request).deleteSubject},
	"/subjects/{subject}/metadata":                        {"GET": (*request).getLatestWithMetadata},
	"/subjects/{subject}/versions":                        {"GET": (*request).listVersions, "POST": (*request).register},
	"/subjects/{subject}/versions/{version}":              {"GET": (*request).getVersion, "DELETE": (*request).deleteVersion},
	"/subjects/{subject}/versions/{version}/schema":       {"GET": (*request).getVersionText},
	"/subjects/{subject}/versions/{version}/referencedby": {"GET": (*request).listReferrers},

	"/compatibility/subjects/{subject}/versions":           {"POST": (*request).checkCompatibility},
	"/compatibility/subjects/{subject}/versions/{version}": {"POST": (*request).checkCompatibility},

	"/config": configMethods, "/config/{subject}": configMethods,
	"/mode": modeMethods, "/mode/{subject}": modeMethods,
}

var (
	configMethods = methods{"GET": (*request).getConfig, "PUT": (*request).putConfig, "DELETE": (*request).deleteConfig}
	modeMethods   = methods{"GET": (*request).getMode, "PUT": (*request).putMode, "DELETE": (*request).deleteMode}
)

var unsupportedRoutes = map[string]string{
	"/contexts/{context}": "contexts",
	"/exporters":          "exporters",
	"/dek-registry":       "rules, or the encryption keys for them",
}

func constant(body any) handler { return func(*request) (any, error) { return body, nil } }

type callerKey struct{}

// Serve responds to a request of an authenticated caller.
func (a *API) Serve(w http.ResponseWriter, r *http.Request, caller *access.Identity) {
	r = r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
	path := r.URL.EscapedPath()
	if plain := plainPath(path); plain != path {
		u := *r.URL
		u.Path, _ = url.PathUnescape(plain) // EscapedPath is valid
		u.RawPath = plain
		r.URL = &u
	}
	a.mux.ServeHTTP(w, r)
}

// plainPath removes a final slash, the second one after a base URL that ends in one, and the name of the default context.
func plainPath(path string) string {
	path = "/" + strings.TrimLeft(path, "/")
	for _, prefix := range []string{"/contexts/./", "/contexts/:.:/"} {
		if rest, found := strings.CutPrefix(path, prefix); found {
			path = "/" + rest
		}
	}
	switch path {
	case "/":
		return path
	case "/config/:.:", "/mode/:.:":
		return strings.TrimSuffix(path, "/:.:")
	}
	return strings.TrimSuffix(path, "/")
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, handlers methods) {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	handle := handlers[method]
	if handle == nil {
		a.WriteError(w, refusal.MethodNotAllowed.Errorf("HTTP 405 Method Not Allowed"))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	q := &request{API: a, ctx: ctx, http: r, writer: w, query: r.URL.Query(), caller: ctx.Value(callerKey{}).(*access.Identity)}
	q.memory = a.bodies.Part()
	defer q.memory.Release()
	switch body, err := q.run(handle); {
	case err == nil:
		a.write(w, http.StatusOK, body)
	case r.Context().Err() != nil: // the client has left, which is worth no warning
		a.write(w, refusal.Timeout.Status(), refusal.Timeout.Errorf("%v", err))
	default:
		a.WriteError(w, err)
	}
}

// WriteError responds with any error, in the API's form.
func (a *API) WriteError(w http.ResponseWriter, err error) {
	e := refusalFor(err)
	if e.Code.Status() >= http.StatusInternalServerError {
		a.failures.Say("", func() { a.logger.Warn("schema registry: a request failed", "error", err) })
	}
	a.write(w, e.Code.Status(), e)
}

func refusalFor(err error) *refusal.Error {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		return e
	}
	// Only the guard's own verdicts are about the caller. A wrapped one is about this broker's credentials.
	if e, ok := errors.AsType[*ops.Error](err); ok && errors.Unwrap(err) == nil && callerCodes[e.Code] != 0 {
		return callerCodes[e.Code].Errorf("%s", e.Message)
	}
	// NoLeader is also the code of a node that is not ready, and of a token whose key is unknown.
	if e, ok := errors.AsType[*ops.Error](err); ok && (e.Code == ops.NoLeader || e.Code == ops.ShuttingDown) {
		return refusal.Unavailable.Errorf("%s", e.Message)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return refusal.Timeout.Errorf("The operation timed out, and may be repeated: %v", err)
	}
	return refusal.StoreError.Errorf("Error in the backend data store: %v", err)
}

var callerCodes = map[ops.Code]refusal.Code{
	ops.Unauthenticated: refusal.Unauthenticated, ops.Unauthorized: refusal.Forbidden, ops.InvalidRequest: refusal.BadRequest,
}

func (a *API) write(w http.ResponseWriter, status int, body any) {
	a.requests.WithLabelValues(strconv.Itoa(status)).Inc()
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	switch body := body.(type) { // a write fails if the client has left
	case rawText:
		_, _ = io.WriteString(w, string(body))
	case versionList:
		_ = body.writeTo(w)
	default:
		_ = json.NewEncoder(w).Encode(body)
	}
}
