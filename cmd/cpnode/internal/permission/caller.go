package permission

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// maxSessionBytes bounds the response that names the caller.
const maxSessionBytes = 256 << 10

// CallerOf is who a command is logged in as; zero for nobody, and for the owner of a data directory. Only a
// node knows whom a token or a certificate stands for.
func CallerOf(ctx context.Context, s *connection.Session) acladmin.Caller {
	c, err := s.Flags.ClientConfig(0)
	switch {
	case err != nil || s.Flags.Login.DataDir != "":
		return acladmin.Caller{}
	case c.User != "":
		return acladmin.Caller{User: PrincipalOf(c.User)}
	case c.Token == "" && s.Flags.TLS.Cert == "":
		return acladmin.Caller{}
	}
	for _, endpoint := range c.Endpoints {
		switch caller := callerAt(ctx, c, endpoint); caller.User {
		case "":
		case PrincipalOf(ops.AnonymousName):
			return acladmin.Caller{}
		default:
			return caller
		}
	}
	if ctx.Err() == nil {
		output.Warn(s.Cmd, "no node reported which user this command is logged in as, so it may remove that user's own permissions")
	}
	return acladmin.Caller{}
}

// callerAt is zero if the node does not say.
func callerAt(ctx context.Context, c api.ClientConfig, endpoint string) acladmin.Caller {
	ctx, cancel := context.WithTimeout(ctx, connection.IdentityPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(endpoint, "/")+"/session", http.NoBody)
	if err != nil {
		return acladmin.Caller{}
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS.Clone(), DisableKeepAlives: true}
	response, err := transport.RoundTrip(request) // which follows no redirect with the token
	if err != nil {
		return acladmin.Caller{}
	}
	defer response.Body.Close()
	var body acladmin.Caller
	_ = json.NewDecoder(io.LimitReader(response.Body, maxSessionBytes)).Decode(&body) // an error leaves it empty
	return body
}

// ACLPlanner returns the planner of a command's changes of ACLs.
func ACLPlanner(s *connection.Session) *acladmin.Planner {
	return &acladmin.Planner{Plane: s.Client, Caller: func(ctx context.Context) acladmin.Caller { return CallerOf(ctx, s) }}
}
