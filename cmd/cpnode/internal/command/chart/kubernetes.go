// Package chart is `cpnode kubernetes`, the hidden commands that the Helm chart runs.
package chart

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/kubernetes"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/shutdown"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/server"
)

// Command is hidden, because it is an interface only between a chart and the image of the same version.
func Command() *cobra.Command {
	c := cli.Family("kubernetes", "Run a part of the Helm chart",
		checkCommand(), prepareCommand(), operateCommand(), awaitCommand(), zoneCommand(),
		certificateCommand())
	c.Hidden = true
	return c
}

func releaseCommand(c *cobra.Command, run func(kubernetes.Release, []string) error) *cobra.Command {
	var r kubernetes.Release
	c.Flags().StringVar(&r.Name, "release", "cpnode", "name of the Helm release")
	cli.DurationVar(c, &r.Overlap, "overlap", 5*time.Minute, "how long a changed Secret may take to reach all pods")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if r.Client, err = kubernetes.NewClient(); err != nil {
			return err
		}
		return run(r, args)
	}
	return c
}

func prepareCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "prepare PLAN", Short: "Validate a change to the release, and generate its Secrets",
		Example: `  cpnode kubernetes prepare '{"nodes": 3, "storage": "20Gi", "passwords": true}'`,
	}
	return releaseCommand(c, func(r kubernetes.Release, args []string) error {
		var plan kubernetes.Plan
		if err := json.Unmarshal([]byte(args[0]), &plan); err != nil {
			return cli.Usagef("PLAN: %w", err)
		}
		return kubernetes.Prepare(c.Context(), r, plan, c.OutOrStdout())
	})
}

func operateCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "operate", Short: "Replace outdated nodes, join new nodes, and rotate the brokers' token",
		Example: "  cpnode kubernetes operate --release cpnode",
	}
	return releaseCommand(c, func(r kubernetes.Release, _ []string) error {
		kubernetes.Operate(c.Context(), r, slog.New(slog.NewJSONHandler(c.ErrOrStderr(), nil)))
		return nil
	})
}

func awaitCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "await POOL...", Short: "Wait until the nodes and the given broker StatefulSets are up to date",
		Example: "  cpnode kubernetes await --release cpnode cpnode-brokers",
	}
	return releaseCommand(c, func(r kubernetes.Release, pools []string) error {
		return kubernetes.AwaitRollout(c.Context(), r, pools, c.OutOrStdout())
	})
}

func certificateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "certificate HOST", Short: "Fail if clients would reject a pod's new certificate",
		Example: "  cpnode kubernetes certificate cpnode-brokers-0.cpnode-brokers.default.svc",
		RunE: func(cmd *cobra.Command, args []string) error {
			return kubernetes.CheckPodCertificate(cmd.Context(), args[0])
		},
	}
}

func zoneCommand() *cobra.Command {
	return &cobra.Command{
		Use: "zone MACHINE FILE", Short: "Write the zone of a machine to a file",
		Example: "  cpnode kubernetes zone machine-1 /run/cpnode/zone",
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := kubernetes.NewClient()
			if err != nil {
				return err
			}
			return kubernetes.FindZone(cmd.Context(), client, args[0], args[1], cmd.OutOrStdout())
		},
	}
}

func checkCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "check", Short: "Validate the configuration of a node's or broker's pod",
		Example: "  cpnode kubernetes check --config cpnode.yaml --grace 60s",
	}
	config.AddFlags(c.Flags(), config.Default())
	isBroker := c.Flags().Bool("broker", false, "validate the configuration as cpnode broker would")
	grace := cli.Duration(c, "grace", time.Minute, "the pod's grace period")
	host := c.Flags().String("host", "", "a name that the node's certificate must have")
	release := c.Flags().String("release", "cpnode", "name of the Helm release")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkPodConfig(cmd, *isBroker, *grace, *host); err != nil {
			return fmt.Errorf("the configuration is invalid: %w; %s", err, kubernetes.Unchanged(*release))
		}
		return nil
	}
	return c
}

func checkPodConfig(cmd *cobra.Command, isBroker bool, grace time.Duration, host string) error {
	base := config.Default()
	if isBroker {
		base = config.DefaultBroker()
	}
	l, err := config.Load(base, cmd.Flags(), os.Environ())
	if err != nil {
		return err
	}
	output.PrintWarnings(cmd, l.InputWarnings)
	if needed := l.Kafka.DrainTime + shutdown.Grace; grace < needed {
		return fmt.Errorf("terminationGracePeriodSeconds: must be at least %.0f with this broker.drain.ms", needed.Seconds())
	}
	if isBroker { // its files are among those of a node
		broker := server.BrokerConfig{Config: l.Server(), ControlPlane: api.DefaultClientConfig(connection.DefaultEndpoint)}
		return l.ValidateWith(broker.Validate)
	}
	if err := l.Validate(); err != nil {
		return err
	}
	if entries, _ := os.ReadDir(l.AdminPasswordsDir); len(entries) == 0 || !exists("/etc/cpnode/tls.key") {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "the files were not checked, because the release has no Secrets yet")
		return err
	}
	if err := checkExtraSecrets("/etc/cpnode-secrets"); err != nil {
		return err
	}
	if err := l.CheckFiles(cmd.Context()); err != nil || host == "" {
		return err
	}
	return checkCertificateHost(l.TLS, host)
}

// checkCertificateHost finds a certificate that running pods have rejected, and that a replaced pod would load.
func checkCertificateHost(files server.TLS, host string) error {
	keys, err := keyfiles.Files{CertFile: files.CertFile, KeyFile: files.KeyFile}.Read()
	if err != nil || keys.Covers(host) {
		return err
	}
	return fmt.Errorf("tls.cert.file: %s is not valid for %s: issue the nodes' certificate for the names of all their pods",
		files.CertFile, host)
}

// checkExtraSecrets finds those that are missing. The hook mounts them as optional, or it would wait without a message.
func checkExtraSecrets(dir string) error {
	secrets, _ := os.ReadDir(dir) // it is absent without any
	for _, secret := range secrets {
		files, err := os.ReadDir(filepath.Join(dir, secret.Name()))
		if err != nil {
			return err
		}
		isKey := func(file os.DirEntry) bool { return !strings.HasPrefix(file.Name(), "..") } // the others are the kubelet's
		if !slices.ContainsFunc(files, isKey) {
			return fmt.Errorf("extraSecrets: the Secret %s is missing or empty: create it, or set skipConfigCheck=true", secret.Name())
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
