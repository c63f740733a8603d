package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// maxSessionBytes bounds the response that names the caller.
const maxSessionBytes = 64 << 10

// caller is the principal that a command is logged in as; empty for none, and for the owner of a data directory. Only a
// node knows whom a token or a certificate stands for.
func (s *session) caller(ctx context.Context) string {
	c, err := s.flags.clientConfig(0)
	switch {
	case err != nil || s.flags.login.dataDir != "":
		return ""
	case c.User != "":
		return principalOf(c.User)
	case c.Token == "" && s.flags.tls.cert == "":
		return ""
	}
	for _, endpoint := range c.Endpoints {
		switch principal := principalAt(ctx, c, endpoint); principal {
		case "":
		case principalOf(ops.AnonymousName):
			return ""
		default:
			return principal
		}
	}
	if ctx.Err() == nil {
		warn(s.cmd, "no node said which user this command is logged in as, so it may remove that user's own permissions")
	}
	return ""
}

// principalAt is empty if the node does not say.
func principalAt(ctx context.Context, c api.ClientConfig, endpoint string) string {
	ctx, cancel := context.WithTimeout(ctx, identityPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(endpoint, "/")+"/session", http.NoBody)
	if err != nil {
		return ""
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS.Clone(), DisableKeepAlives: true}
	response, err := transport.RoundTrip(request) // which follows no redirect with the token
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var body struct {
		User string `json:"user"`
	}
	_ = json.NewDecoder(io.LimitReader(response.Body, maxSessionBytes)).Decode(&body) // an error leaves it empty
	return body.User
}
