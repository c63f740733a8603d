package plane

import (
	"net"

	"github.com/cpnode/cpnode/api"
)

// overHTTP serves the leader's API on loopback and calls fn with a client.
func (c *cluster) overHTTP(fn func(*api.Client)) {
	l := try(c.trial, func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	if c.failed() {
		return
	}
	server := api.NewServer(api.NewEmbedded(c.leader, api.EmbeddedConfig{}), api.ServerConfig{})
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	c.withClient([]string{"http://" + l.Addr().String()}, fn)
	c.check(server.Shutdown(c.ctx), <-served)
}

func (t *trial) withClient(urls []string, fn func(*api.Client)) {
	if client, err := api.NewClient(api.DefaultClientConfig(urls...)); t.check(err) {
		defer client.Close()
		fn(client)
	}
}
