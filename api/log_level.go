package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/loglevel"
	"github.com/cpnode/cpnode/ops"
)

// logLevelPath is served by nodes and by stateless brokers. It concerns only the process that receives the request.
const logLevelPath = "/log-level"

// maxLogLevelBytes bounds the body of a request or response.
const maxLogLevelBytes = 1024

// LogLevel is the log level of one process.
type LogLevel struct {
	// Level is in effect now: debug, info, warn or error.
	Level string `json:"level"`
	// Configured is the level of the key log.level.
	Configured string `json:"configured"`
	// RemainingMs is the time until the process returns to the configured level, or 0 if there is no override.
	RemainingMs int64 `json:"remaining_ms"`
}

// logLevelChange is the body of a PUT.
type logLevelChange struct {
	Level      string `json:"level"`
	DurationMs int64  `json:"duration_ms"`
}

// logLevelNeed returns the permission that a request to logLevelPath requires.
func logLevelNeed(r *http.Request) need {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return forObservers
	}
	return forAdministrators
}

// logLevel serves logLevelPath on a node.
func (s *Server) logLevel(w http.ResponseWriter, r *http.Request) {
	identity := s.admit(w, r, logLevelNeed(r))
	if identity == nil {
		return
	}
	if err := serveLogLevel(w, r, s.embedded.logger, s.embedded.guard, identity); err != nil {
		s.reject(w, r, err)
	}
}

// logLevel serves logLevelPath on a stateless broker, or returns the error to send.
func (s *BrokerServer) logLevel(w http.ResponseWriter, r *http.Request) error {
	guard := s.remote.Guard()
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodPut && r.Method != http.MethodDelete:
		w.Header().Set("Allow", "GET, HEAD, DELETE, PUT")
		return ops.Errorf(ops.MethodNotAllowed, "%s accepts only GET, HEAD, DELETE or PUT", logLevelPath)
	case http.NewCrossOriginProtection().Check(r) != nil:
		return ops.Errorf(ops.InvalidRequest, "Origin: cross-origin requests are not allowed: %s", r.Header.Get("Origin"))
	case !guard.Current():
		return errNoRules
	}
	identity, err := s.hosts.logIn(guard, s.config.peerOf(r), r)
	if err != nil {
		return err
	}
	if err := s.authorize(identity, logLevelNeed(r)); err != nil {
		return err
	}
	return serveLogLevel(w, r, s.remote.config.Logger, guard, identity)
}

// serveLogLevel executes an authorized request, and responds with the resulting level.
func serveLogLevel(w http.ResponseWriter, r *http.Request, logger *slog.Logger, guard *access.Guard, caller *access.Identity) error {
	control := loglevel.Of(logger)
	if control == nil {
		return ops.Errorf(ops.UnknownOperation, "the program that embeds this node controls its log level")
	}
	switch r.Method {
	case http.MethodPut:
		level, duration, err := readLogLevelChange(r)
		if err != nil {
			return err
		}
		// The change is recorded first, because a higher level would hide that line.
		guard.Audit(caller, "set-log-level", fmt.Sprintf("%s for %s", loglevel.Name(level), duration), access.AuditOK)
		control.Set(level, duration)
	case http.MethodDelete:
		control.Reset()
		guard.Audit(caller, "reset-log-level", "", access.AuditOK)
	}
	configured := loglevel.Name(control.Configured())
	response := LogLevel{Level: configured, Configured: configured}
	if level, until, isActive := control.Override(); isActive {
		response.Level = loglevel.Name(level)
		response.RemainingMs = max(time.Until(until).Milliseconds(), 1)
	}
	sendJSON(w, http.StatusOK, response)
	return nil
}

func readLogLevelChange(r *http.Request) (slog.Level, time.Duration, error) {
	change := logLevelChange{DurationMs: loglevel.DefaultDuration.Milliseconds()}
	decoder := json.NewDecoder(io.LimitReader(r.Body, maxLogLevelBytes))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&change); err != nil {
		return 0, 0, ops.Errorf(ops.InvalidRequest, `body: must be like {"level": "debug", "duration_ms": 60000}: %v`, err)
	}
	level, err := loglevel.Parse(change.Level)
	if err != nil {
		return 0, 0, ops.Errorf(ops.InvalidRequest, "level: %v", err)
	}
	if longest := loglevel.MaxDuration.Milliseconds(); change.DurationMs < 1 || change.DurationMs > longest {
		return 0, 0, ops.Errorf(ops.InvalidRequest, "duration_ms: must be 1 to %d; for a longer time, set log.level", longest)
	}
	return level, time.Duration(change.DurationMs) * time.Millisecond, nil
}

// LogLevel returns the log level of the node or stateless broker at endpoint. It requires the permission describe on the cluster.
func (c *Client) LogLevel(ctx context.Context, endpoint string) (*LogLevel, error) {
	return c.callLogLevel(ctx, http.MethodGet, endpoint, nil)
}

// SetLogLevel overrides the log level of the node or stateless broker at endpoint, for at most 24 hours. An empty level ends the
// override. It requires the permission alter on the cluster.
func (c *Client) SetLogLevel(ctx context.Context, endpoint, level string, duration time.Duration) (*LogLevel, error) {
	if level == "" {
		return c.callLogLevel(ctx, http.MethodDelete, endpoint, nil)
	}
	body, err := json.Marshal(logLevelChange{level, duration.Milliseconds()})
	if err != nil {
		return nil, err
	}
	return c.callLogLevel(ctx, http.MethodPut, endpoint, body)
}

func (c *Client) callLogLevel(ctx context.Context, method, endpoint string, body []byte) (*LogLevel, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(endpoint, "/")+logLevelPath, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	c.addCredentials(request)
	response, err := c.roundTrip(request)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBodyBytes))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		if e, ok := protocol.DecodeError(wire.JSON, text); ok {
			return nil, e
		}
		return nil, foreignError(response.StatusCode, endpoint, text)
	}
	var level LogLevel
	if err := json.Unmarshal(text, &level); err != nil || level.Level == "" {
		return nil, fmt.Errorf("the response from %s is not from a cpnode server", endpoint)
	}
	return &level, nil
}
