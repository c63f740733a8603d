package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"
	"runtime"
	"strings"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/internal/reference"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// page is a route that serves GET, with its description for the OpenAPI document.
type page struct {
	reference.Page
	serve func(*Server, http.ResponseWriter, *http.Request)
	// streams marks a response that is a stream, for which HEAD is not allowed.
	streams bool
}

// pages returns the routes that are not operations, each with its description for the API reference and its handler.
func pages() []page {
	return []page{
		{reference.Page{Path: "/livez", Summary: "Liveness: whether the process is running.", MediaType: "text/plain"},
			(*Server).live, false},
		{reference.Page{
			Path: "/readyz", Summary: "Readiness: whether this node can serve requests, and if not, why.",
			MediaType: "text/plain", NotReady: true,
		},
			(*Server).ready, false},
		{reference.Page{Path: "/version", Summary: "The running version.", MediaType: protocol.MediaTypes[wire.JSON], Refuses: true},
			(*Server).version, false},
		{reference.Page{
			Path: brokersPath, Summary: "The Kafka brokers and their listeners, for any authenticated user.",
			MediaType: protocol.MediaTypes[wire.JSON], Refuses: true,
		},
			(*Server).listBrokers, false},
		{reference.Page{Path: metricsPath, Summary: "Metrics in the Prometheus formats.", MediaType: "text/plain", Refuses: true},
			(*Server).showMetrics, false},
		{reference.Page{Path: protocol.BackupPath, Summary: "The state of this node as one stream, for cpnode restore and cpnode check.",
			MediaType: backupMediaType, Refuses: true}, (*Server).backup, true},
		{reference.Page{Path: protocol.WatchPath, Summary: "Server-sent events change, reset, rows and reset-end: changes to " +
			"topics, brokers and partitions.",
			MediaType: watchMediaType, Refuses: true, Parameters: []string{protocol.ParamFromIndex, protocol.HeaderLastEventID},
			Item: reflect.TypeFor[ops.WatchEvent]()}, (*Server).watch, true},
		{reference.Page{Path: protocol.FeedPath, Summary: "The information with which a stateless broker chooses its node.",
			MediaType: protocol.MediaTypes[wire.JSON], Refuses: true,
			Also: map[string]string{http.MethodPost: "Stream changes to a stateless broker, in binary frames. Use api.Remote."}},
			(*Server).brokerFeed, true},
		{reference.Page{Path: sessionPath, Summary: "The authenticated user.",
			MediaType: protocol.MediaTypes[wire.JSON], Refuses: true, Also: map[string]string{
				http.MethodPost:   "Exchange Basic authentication credentials for a session token that this node accepts for 12 hours.",
				http.MethodDelete: "End the session of a token.",
			}}, (*Server).session, false},
		{reference.Page{Path: logLevelPath, Summary: "The log level of this process.",
			MediaType: protocol.MediaTypes[wire.JSON], Refuses: true, Also: map[string]string{
				http.MethodPut:    `Override the log level for a limited time, with a body like {"level": "debug", "duration_ms": 60000}.`,
				http.MethodDelete: "Return to the configured log level.",
			}}, (*Server).logLevel, false},
		{reference.Page{Path: "/openapi.json", Summary: "This document.", MediaType: protocol.MediaTypes[wire.JSON]},
			(*Server).openAPI, false},
	}
}

// metricsPath is served only if the server has a Gatherer.
const metricsPath = "/metrics"

func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request) {
	if caller := s.admit(w, r, forObservers); caller != nil {
		promhttp.HandlerFor(visibleMetrics(s.config.Gatherer, s.embedded.guard, caller), promhttp.HandlerOpts{}).ServeHTTP(w, r)
	}
}

// health is the response of /livez and /readyz.
type health struct {
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// live succeeds as long as the process runs. A node that is only waiting for the others must not be restarted for that.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	sendHealth(w, r, health{OK: true})
}

// ready reports whether this node should get requests. Only an observer is told why not.
func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	h := health{OK: true}
	if err := s.readiness(); err != nil {
		h = health{Reason: "not ready"}
		if s.mayObserve(r) {
			h.Reason = err.Error()
		}
	}
	sendHealth(w, r, h)
}

// sendHealth responds in JSON if the request accepts that, and otherwise in text, for people and probes.
func sendHealth(w http.ResponseWriter, r *http.Request, h health) {
	status := http.StatusOK
	if !h.OK {
		status = http.StatusServiceUnavailable
		w.Header().Set("Retry-After", retryAfter)
	}
	if strings.Contains(r.Header.Get("Accept"), protocol.MediaTypes[wire.JSON]) {
		sendJSON(w, status, h)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(cmp.Or(h.Reason, "ok") + "\n"))
}

// version is the response of /version.
type version struct {
	Version      string `json:"version"`
	Go           string `json:"go"`
	FeatureLevel int    `json:"feature_level"`
	Node         string `json:"node"`
}

func (s *Server) version(w http.ResponseWriter, r *http.Request) {
	if s.admit(w, r, nil) == nil {
		return
	}
	sendJSON(w, http.StatusOK, version{s.config.Version, runtime.Version(), ops.FeatureLevel, s.embedded.id})
}

func (s *Server) openAPI(w http.ResponseWriter, _ *http.Request) {
	sendBytes(w, http.StatusOK, OpenAPI())
}

func sendJSON(w http.ResponseWriter, status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err) // plain structs of strings and numbers
	}
	sendBytes(w, status, append(body, '\n'))
}

func sendBytes(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", protocol.MediaTypes[wire.JSON])
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
