package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// maxReasonBytes bounds what is printed of a response that may come from another server.
const maxReasonBytes = 1024

func readyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "ready",
		Short: "Check that nodes are ready, without authentication",
		Long: `Requests /readyz once from each endpoint, and exits 1 unless all are ready. The
command needs no credentials, so it can serve as the health check of a container
without curl.`,
		Example: "  cpnode cluster ready\n  cpnode cluster ready --endpoints https://cpnode-a:7443 --ca-file ca.pem",
	}
	f := connection.AddFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		config, err := f.ClientConfig(f.Patience)
		if err != nil {
			return err
		}
		client := cmp.Or(config.HTTP, &http.Client{Transport: &http.Transport{TLSClientConfig: config.TLS}})
		defer client.CloseIdleConnections()
		for _, endpoint := range config.Endpoints {
			if err := checkReady(cmd.Context(), client, endpoint); err != nil {
				return err
			}
		}
		return f.Output.Print(cmd, map[string]bool{"ready": true}, func(p *output.Printer) { p.Line("ready") })
	}
	return c
}

func checkReady(ctx context.Context, client *http.Client, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, connection.Patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(endpoint, "/")+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return cmp.Or(connection.ExplainUnreached(err), err)
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes)) // a truncated body fails the comparison below
	reason := strings.TrimSpace(string(body))
	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("status %d from %s: %s", response.StatusCode, endpoint, output.Printable(reason))
	case reason != "ok": // as from the login page of a proxy
		return fmt.Errorf("the response from %s is not from a cpnode server: check --endpoints", endpoint)
	}
	return nil
}
