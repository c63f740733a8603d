package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// maxSessionBytes bounds the response that names the caller.
const maxSessionBytes = 256 << 10

// callerInfo is who a command is logged in as.
type callerInfo struct {
	User   string   `json:"user"`   // its principal
	Groups []string `json:"groups"` // of its OAuth token
}

// isNamedBy reports whether an ACL is for the caller itself, or for one of its groups.
func (c *callerInfo) isNamedBy(acl ops.ACL) bool {
	group, isGroup := strings.CutPrefix(acl.Principal, ops.GroupPrefix)
	return acl.Principal == c.User || (isGroup && slices.Contains(c.Groups, group))
}

// caller is who a command is logged in as; zero for nobody, and for the owner of a data directory. Only a
// node knows whom a token or a certificate stands for.
func (s *session) caller(ctx context.Context) callerInfo {
	c, err := s.flags.clientConfig(0)
	switch {
	case err != nil || s.flags.login.dataDir != "":
		return callerInfo{}
	case c.User != "":
		return callerInfo{User: principalOf(c.User)}
	case c.Token == "" && s.flags.tls.cert == "":
		return callerInfo{}
	}
	for _, endpoint := range c.Endpoints {
		switch caller := callerAt(ctx, c, endpoint); caller.User {
		case "":
		case principalOf(ops.AnonymousName):
			return callerInfo{}
		default:
			return caller
		}
	}
	if ctx.Err() == nil {
		warn(s.cmd, "no node said which user this command is logged in as, so it may remove that user's own permissions")
	}
	return callerInfo{}
}

// callerAt is zero if the node does not say.
func callerAt(ctx context.Context, c api.ClientConfig, endpoint string) callerInfo {
	ctx, cancel := context.WithTimeout(ctx, identityPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(endpoint, "/")+"/session", http.NoBody)
	if err != nil {
		return callerInfo{}
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS.Clone(), DisableKeepAlives: true}
	response, err := transport.RoundTrip(request) // which follows no redirect with the token
	if err != nil {
		return callerInfo{}
	}
	defer response.Body.Close()
	var body callerInfo
	_ = json.NewDecoder(io.LimitReader(response.Body, maxSessionBytes)).Decode(&body) // an error leaves it empty
	return body
}
