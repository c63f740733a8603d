package connection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
)

// startPatience is how long the broker of a node that was seen to start may take to register.
const startPatience = 30 * time.Second

// KafkaFlags are the flags of a command that speaks the Kafka protocol.
type KafkaFlags struct {
	*Flags
	bootstrap  []string
	Properties string
}

// KafkaSession is such a command while it runs, with its clients.
type KafkaSession struct {
	*kafkaclient.Client
	Cmd    *cobra.Command
	Flags  *KafkaFlags
	HTTP   *api.Client // nil if only Kafka's address is known
	config kafkaclient.Config
}

// AddKafkaFlags is AddFlags for a command that speaks the Kafka protocol.
func AddKafkaFlags(c *cobra.Command) *KafkaFlags {
	f := &KafkaFlags{Flags: AddFlags(c)}
	c.Flags().StringSliceVarP(&f.bootstrap, "bootstrap-server", "b", nil, "Kafka brokers, host:port; default: those that the nodes report")
	c.Flags().StringVar(&f.Properties, "command-config", "", "client.properties file with the TLS and SASL settings for Kafka")
	cli.MarkConnectionFlags(c, "command-config")
	c.Flag("data-dir").Usage = "find the brokers through the node running in this data directory; this does not authenticate to Kafka"
	c.Flag("token-file").Usage = "log in with the token in this file; Kafka accepts only OAuth tokens; env " + config.TokenFileEnv
	return f
}

// Run connects, and has act do the verb's work.
func (f *KafkaFlags) Run(cmd *cobra.Command, act func(context.Context, *KafkaSession) error) error {
	ctx, s := cmd.Context(), &KafkaSession{Cmd: cmd, Flags: f}
	c, err := f.kafkaConfig()
	if err != nil {
		return err
	}
	s.config = c
	idAt := func(ctx context.Context, broker string) (string, error) {
		return kafkaclient.ClusterIDAt(ctx, c, broker)
	}
	if err := checkOneCluster(cmd, "bootstrap-server", c.Brokers, idAt); err != nil {
		return err
	}
	if len(c.Brokers) == 0 || cmd.Flags().Changed("endpoints") || f.Login.DataDir != "" {
		if s.HTTP, err = f.httpClient(c); err != nil {
			return err
		}
		defer s.HTTP.Close()
	}
	if len(c.Brokers) > 0 {
		guard.NameClusterAt(cmd, c.Brokers...)
		s.Client, err = connectToBootstrap(ctx, cmd, c)
	} else {
		s.Client, err = f.discover(ctx, s.HTTP, c)
	}
	if err != nil {
		return f.explain(err, c)
	}
	defer s.Close()
	s.UseNode(s.groupTypesAtNode)
	err = act(ctx, s)
	switch {
	case errors.Is(err, kafkaclient.ErrNoTopic):
		return fmt.Errorf("%w; `%s topic list` lists the topics, and `topic create` adds one", err, cli.Program)
	case errors.Is(err, kafkaclient.ErrNoGroup):
		return fmt.Errorf("%w; `%s group list` lists the groups", err, cli.Program)
	case errors.As(err, new(*kafkaclient.UnresponsiveBroker)):
		return fmt.Errorf("%w; try again when its session has expired and other brokers have taken over", err)
	}
	return err
}

// Print writes a result as JSON, or what text prints.
func (s *KafkaSession) Print(answer any, text func(*output.Printer)) error {
	return s.Flags.Output.Print(s.Cmd, answer, text)
}

// kafkaConfig lays the flags over the properties file. It has no brokers unless one of them names some.
func (f *KafkaFlags) kafkaConfig() (c kafkaclient.Config, err error) {
	if err := f.ApplyProfile(); err != nil {
		return c, err
	}
	if f.Properties != "" {
		c, err = f.readProperties()
	} else {
		c, err = f.ownCredentials()
	}
	if len(f.bootstrap) > 0 {
		c.Brokers = f.bootstrap
	} else if f.Login.command.Flags().Changed("endpoints") {
		c.Brokers = nil
	} else if len(c.Brokers) > 0 && f.profile.name != "" && guard.ProfileOf(f.Login.command) == "" {
		output.Warn(f.Login.command, fmt.Sprintf("the brokers come from %s, not from profile %s", f.Properties, f.profile.name))
	}
	for i, broker := range c.Brokers {
		addr, ok := clientconfig.BrokerAddr(broker)
		if !ok {
			return c, cli.Usagef("--bootstrap-server: %q is not the host:port of a Kafka listener; use --endpoints for node URLs", broker)
		}
		c.Brokers[i] = addr
	}
	return c, err
}

func (f *KafkaFlags) readProperties() (c kafkaclient.Config, err error) {
	file, err := properties.ReadFile(f.Properties)
	if err != nil {
		return c, cli.Usagef("--command-config: %w", err)
	}
	if c, err = clientconfig.FromProperties(file); err != nil {
		return c, cli.Usagef("--command-config: %s: %w", f.Properties, err)
	}
	for key, flag := range map[string]string{
		"group.id": "group", "isolation.level": "read-committed", "auto.offset.reset": "offset", "compression.type": "compression",
	} {
		if own := f.Login.command.Flags().Lookup(flag); own != nil && !own.Changed && file.Get(key) != "" {
			output.Warn(f.Login.command, fmt.Sprintf("%s in %s is ignored: use --%s", key, f.Properties, flag))
		}
	}
	return c, nil
}

// ownCredentials are those that the other verbs send over HTTP. Of tokens, a Kafka listener takes only those of OAuth.
func (f *KafkaFlags) ownCredentials() (c kafkaclient.Config, err error) {
	if f.TLS != (TLSFlags{}) && len(f.bootstrap) > 0 {
		if c.TLS, err = f.TLS.Config(); err != nil {
			return c, err
		}
	}
	l := &f.Login
	if l.User == "" || l.command.Flags().Changed("token-file") {
		if l.TokenFile != "" {
			c.Token, err = l.OAuthToken()
		}
		if c.Token != nil {
			c.Mechanism = clientconfig.OAuthBearer
		}
		return c, err
	}
	if len(f.bootstrap) == 0 {
		_, err = f.ClientConfig(f.Patience) // which settles the spaces around a password
	}
	if err == nil && l.password == "" {
		l.password, err = l.readPassword()
	}
	c.User, c.Password = l.User, l.password
	return c, err
}

func (f *KafkaFlags) httpClient(kafka kafkaclient.Config) (*api.Client, error) {
	c, err := f.httpConfig(kafka)
	if err != nil {
		return nil, err
	}
	return api.NewClient(c)
}

// httpConfig uses the credentials of the properties file where the flags have none.
func (f *KafkaFlags) httpConfig(kafka kafkaclient.Config) (api.ClientConfig, error) {
	c, err := f.ClientConfig(f.Patience)
	if err != nil {
		return c, err
	}
	if f.Properties != "" && f.Login.DataDir == "" {
		// SCRAM keeps a password off the network, and so must this.
		if c.User == "" && c.Token == "" && !slices.ContainsFunc(c.Endpoints, InCleartext) {
			c.User, c.Password = kafka.User, kafka.Password
			if kafka.Token != nil {
				if c.Token, err = kafka.Token(f.Login.command.Context()); err != nil {
					return c, err
				}
				c.CurrentSecret = func() string {
					token, _ := kafka.Token(f.Login.command.Context()) // without one, the node rejects the request
					return token
				}
			}
		}
		if f.TLS == (TLSFlags{}) && kafka.TLS != nil {
			c.TLS = kafka.TLS.Clone()
		}
	}
	return c, nil
}

// InCleartext reports whether requests to an endpoint cross the network without TLS.
func InCleartext(endpoint string) bool {
	addr, plain := strings.CutPrefix(endpoint, "http://")
	return plain && !hostport.Loopback(strings.TrimSuffix(addr, "/"))
}

// discover connects to the first of the cluster's listeners that lets this client in.
func (f *KafkaFlags) discover(ctx context.Context, http *api.Client, c kafkaclient.Config) (*kafkaclient.Client, error) {
	brokers, err := awaitBrokers(ctx, http)
	if err != nil {
		return nil, err
	}
	secure, trust := c.TLS != nil, c.TLS
	if f.Properties == "" {
		secure = f.TLS.Cert != "" || strings.HasPrefix(f.Endpoints[0], "https://")
		if trust, err = f.TLS.Config(); err != nil {
			return nil, err
		}
	}
	routes := ListenersToTry(brokers, secure, c.LogsIn())
	if f.Properties != "" { // the file has chosen the protocol
		routes = slices.DeleteFunc(routes, func(r Route) bool { return r.UsesTLS() != secure })
	}
	var failures []error
	for _, r := range routes {
		c.Brokers, c.TLS = r.addrs, nil
		if r.UsesTLS() {
			c.TLS = trust
		}
		client, err := connectToCluster(ctx, c, brokers[0].ClusterID)
		if err == nil || ctx.Err() != nil || errors.Is(err, kafkaclient.ErrLogin) || errors.Is(err, kafkaclient.ErrToken) {
			return client, err
		}
		failures = append(failures, fmt.Errorf("listener %s: %w", r.Name, err))
	}
	return nil, cmp.Or(errors.Join(failures...),
		errors.New("no Kafka listener of the cluster has the security.protocol of --command-config"))
}

// awaitBrokers gives a node Patience to listen, and as much again for its broker. A node that began to listen meanwhile is
// certainly starting, so it gets startPatience.
func awaitBrokers(ctx context.Context, http *api.Client) ([]api.BrokerStatus, error) {
	var deadline time.Time // for a broker, from the first response on
	starting := false
	for began := time.Now(); ; sleep.For(ctx, 50*time.Millisecond) {
		brokers, err := http.Brokers(ctx)
		if errors.Is(err, syscall.ECONNREFUSED) && time.Since(began) < Patience {
			starting = true
			continue
		}
		silent := errors.Is(err, context.Canceled) && ctx.Err() == nil
		if starting && silent && time.Since(began) < startPatience {
			continue // a node listens before it has opened its data
		}
		if silent {
			return nil, errors.New("the node does not respond to requests yet; its /readyz endpoint reports what it is waiting for")
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(Patience)
		}
		if starting {
			deadline = began.Add(startPatience)
		}
		if ops.HasCode(err, ops.UnknownOperation) {
			return nil, errors.New("--endpoints: a stateless broker reports no Kafka addresses: " +
				"specify a node, or use --bootstrap-server")
		}
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return nil, errors.New("--endpoints: the server closed the connection; if that is a Kafka listener, use --bootstrap-server")
		}
		if brokers = slices.DeleteFunc(brokers, func(b api.BrokerStatus) bool { return b.Fenced }); err != nil || len(brokers) > 0 {
			return brokers, err
		}
		if time.Now().After(deadline) {
			return nil, explainNoBroker(ctx, http)
		}
	}
}

// explainNoBroker returns the error for a cluster without a broker in service. The user may not be permitted to read the status.
func explainNoBroker(ctx context.Context, http *api.Client) error {
	if status, err := http.ClusterStatus(ctx, &api.ClusterStatusRequest{}); err == nil && status.Archive.State == "ended" {
		return fmt.Errorf("cluster %s has ended, and no longer serves Kafka clients: connect to the cluster that replaces it",
			status.ClusterID)
	}
	return errors.New("the cluster has no Kafka broker in service: start a node with --kafka.listen.addr " +
		"(cpnode dev has none if another process has port 9092), or use --bootstrap-server")
}

// Route is one listener, with its address on each broker.
type Route struct {
	ops.Listener
	addrs []string
}

// ListenersToTry puts first those that fit the client. One that uses TLS does not fall back to plaintext, unless the
// cluster has no TLS listener at all.
func ListenersToTry(brokers []api.BrokerStatus, secure, logsIn bool) (routes []Route) {
	for _, b := range brokers {
		for _, l := range b.Listeners {
			i := slices.IndexFunc(routes, func(r Route) bool { return r.Name == l.Name && r.Protocol == l.Protocol })
			if i < 0 {
				i, routes = len(routes), append(routes, Route{Listener: l})
			}
			routes[i].addrs = append(routes[i].addrs, l.Addr)
		}
	}
	if secure && slices.ContainsFunc(routes, Route.UsesTLS) {
		routes = slices.DeleteFunc(routes, func(r Route) bool { return !r.UsesTLS() })
	}
	misfit := func(r Route) (n int) {
		if r.UsesTLS() != secure {
			n++
		}
		if r.RequiresSASL() && !logsIn {
			n += 2
		}
		return n
	}
	slices.SortStableFunc(routes, func(a, b Route) int { return misfit(a) - misfit(b) })
	return routes
}

// explain adds the likely cure where a broker hung up, which is all that it tells a client that it does not know.
func (f *KafkaFlags) explain(err error, c kafkaclient.Config) error {
	if !errors.Is(err, kafkaclient.ErrHungUp) {
		return err
	}
	return fmt.Errorf("%w; %s; or this client's address may have reached max.connections.per.ip", err, f.loginAdvice(c))
}

// loginAdvice returns the authentication or TLS settings to check after a broker has closed the connection.
func (f *KafkaFlags) loginAdvice(c kafkaclient.Config) string {
	switch {
	case c.Token != nil:
		return "check whether the listener uses TLS, and whether the broker can reach the OAuth provider"
	case f.Properties != "" || c.User != "":
		return "check whether the listener uses TLS, and whether it requires SASL or a client certificate"
	case f.Login.TokenFile != "" || f.Login.DataDir != "":
		return "a token from `token create` or --data-dir cannot authenticate to a Kafka listener: " +
			"use --user, --cert-file, --command-config or an OAuth token"
	}
	return "it may require authentication or TLS: use --user, --ca-file, --cert-file or --command-config"
}

// kafkaNames lists what a user may see over the Kafka protocol.
type kafkaNames func(*kafkaclient.Client, context.Context) ([]string, error)

// Completion offers names without needing a permission on the cluster. most is how many arguments the verb takes.
func (f *KafkaFlags) Completion(source kafkaNames, most int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completion.Patience)
		defer cancel()
		cmd.SetContext(ctx)
		cmd.SetIn(strings.NewReader("")) // without a terminal, no password is asked for
		if len(args) < most {
			_ = f.Run(cmd, func(ctx context.Context, s *KafkaSession) (err error) { // the command itself will say what fails
				names, err = source(s.Client, ctx)
				return err
			})
		}
		return completion.Offerable(names, prefix), cobra.ShellCompDirectiveNoFileComp
	}
}
