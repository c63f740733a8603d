// Package kafkaclient is the Kafka client of the command line and the web UI: it connects, produces, consumes and
// manages consumer groups. It uses the Kafka protocol alone, so it needs the permissions that Kafka's tools need.
//
// A [Config] comes from the command line's flags or from a client.properties file; [Connect] makes a [Client] of it.
//
// A broker that responds to nothing is detected within four seconds. A request that needs this broker as its group's coordinator then
// fails with an [UnresponsiveBroker]. Producers and consumers wait until another broker has taken over.
package kafkaclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
	"github.com/cpnode/cpnode/internal/net/hostnet"
)

const (
	// connectTimeout covers the dial, TLS, the login and a first request.
	connectTimeout = 10 * time.Second
	// closeTimeout is how long a command that is interrupted may take to finish what it has begun.
	closeTimeout = 10 * time.Second
)

// Why a broker did not let a client in.
var (
	errUnreachable = errors.New("no Kafka broker is reachable")
	ErrHungUp      = errors.New("the broker closed the connection")
	ErrLogin       = errors.New("the user name or the password is wrong")
	ErrToken       = errors.New("the broker rejected the OAuth token; its log gives the reason")
)

// Config says where the brokers are, and who connects. Without a mechanism, Connect tries both of SCRAM.
type Config = clientconfig.Config

// Client is connected to a cluster.
type Client struct {
	kafka     *kgo.Client
	admin     *kadm.Client
	options   []kgo.Opt // for the clients that produce and consume
	watchdog  *watchdog
	nodeTypes GroupTypesFunc // nil before UseNode
}

// Connect returns once a broker has answered.
func Connect(ctx context.Context, c Config) (*Client, error) {
	return ConnectOver(ctx, hostnet.System, c)
}

// ConnectOver is Connect on a given network.
func ConnectOver(ctx context.Context, network hostnet.Network, c Config) (*Client, error) {
	dial := network.Dial
	if c.TLS != nil {
		dial = withTLS(dial, c.TLS)
	}
	if c.User == "" || c.Mechanism != "" {
		return connect(ctx, c, dial)
	}
	c.Mechanism = clientconfig.SCRAM512
	client, err := connect(ctx, c, dial)
	if !errors.Is(err, ErrLogin) && !errors.Is(err, errMechanism) {
		return client, err
	}
	c.Mechanism = clientconfig.SCRAM256 // Kafka's tools give a user one mechanism at a time
	client, again := connect(ctx, c, dial)
	switch {
	case !errors.Is(again, errMechanism):
		return client, again
	case errors.Is(err, errMechanism) && c.TLS != nil: // the broker has turned SCRAM off
		c.Mechanism = clientconfig.Plain
		return connect(ctx, c, dial)
	}
	return nil, err
}

var errMechanism = errors.New("does not accept the SASL mechanism")

// ConnectThrough is Connect for a broker in this process, which stands in for all brokers. dial settles who connects.
func ConnectThrough(ctx context.Context, clientID string, dial func() (net.Conn, error)) (*Client, error) {
	c := Config{Brokers: []string{"localhost"}, ClientID: clientID}
	return connect(ctx, c, func(context.Context, string) (net.Conn, error) { return dial() })
}

// withTLS adds a TLS handshake to dial.
func withTLS(dial dialFunc, config *tls.Config) dialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		plain, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		config := config.Clone()
		config.ServerName = cmp.Or(config.ServerName, host)
		conn := tls.Client(plain, config)
		if err := conn.HandshakeContext(ctx); err != nil {
			_ = plain.Close()
			return nil, err
		}
		return conn, nil
	}
}

// connect leaves TLS to dial.
func connect(ctx context.Context, c Config, dial dialFunc) (*Client, error) {
	c.TLS = nil
	w := newWatchdog(dial)
	kafka, err := kgo.NewClient(slices.Concat(c.Options(), w.adminOptions(), libraryRetries())...)
	if err != nil {
		w.stop()
		return nil, err
	}
	client := &Client{kafka, kadm.NewClient(kafka), append(c.Options(), w.streamOptions()...), w, nil}
	if err := client.ping(ctx); err != nil {
		client.Close()
		return nil, cmp.Or(ctx.Err(), explain(c, err))
	}
	return client, nil
}

// ping skips the bootstrap addresses that do not respond. If none responds, it waits for connectTimeout, because a single node leaves
// its clients in the listener's backlog while it starts.
func (c *Client) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	for {
		if err := c.kafka.Ping(ctx); c.watchdog.causeOf(err) == nil {
			return err
		}
		if sleep.For(ctx, retryPause) != nil {
			return ctx.Err()
		}
	}
}

// ClusterIDAt is the id of the cluster of one broker; empty if that reports none.
func ClusterIDAt(ctx context.Context, c Config, broker string) (string, error) {
	c.Brokers = []string{broker}
	client, err := Connect(ctx, c)
	if err != nil {
		return "", err
	}
	defer client.Close()
	return client.ClusterID(ctx)
}

// explain names the cause of a first request that failed.
func explain(c Config, err error) error {
	at := strings.Join(c.Brokers, ",")
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed) && c.Token != nil:
		return fmt.Errorf("%s: %w", at, ErrToken)
	case errors.Is(err, kerr.UnsupportedSaslMechanism) && c.Token != nil:
		return fmt.Errorf("%s does not accept OAuth tokens: it needs sasl.oauthbearer.expected.issuer, and TLS beyond loopback", at)
	case errors.Is(err, kerr.SaslAuthenticationFailed) && c.Mechanism == clientconfig.MSKIAM:
		return fmt.Errorf("%s: the AWS identity needs the IAM action kafka-cluster:Connect: %w", at, err)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("%s: user %s: %w", at, c.User, ErrLogin)
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return fmt.Errorf("%s %w %s: use SCRAM, or PLAIN over TLS, as its sasl.enabled.mechanisms allows", at, errMechanism, c.Mechanism)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%s: %w; specify its CA with --ca-file or ssl.truststore.location", at, err)
	case dial != nil && dial.Op == "dial":
		return fmt.Errorf("%w at %s: %w", errUnreachable, at, dial.Err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w at %s: no response; is it a Kafka listener?", errUnreachable, at)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE),
		errors.As(err, new(*kgo.ErrFirstReadEOF)):
		return fmt.Errorf("%s: %w", at, ErrHungUp)
	}
	return fmt.Errorf("%s: %w", at, err)
}

// Close ends the connections.
func (c *Client) Close() {
	c.watchdog.stop()
	c.kafka.Close()
}

// another is a client of the same cluster with more options.
func (c *Client) another(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(c.options, options)...)
}

// ErrNoTopic is a topic that does not exist.
var ErrNoTopic = errors.New("does not exist")

// metadata describes the named topics. With create, a broker that creates topics automatically does so.
func (c *Client) metadata(ctx context.Context, create bool, names ...string) ([]kmsg.MetadataResponseTopic, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.AllowAutoTopicCreation, r.IncludeTopicAuthorizedOperations, r.Topics = create, true, []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := r.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	return response.Topics, nil
}

const noPartition = "topic %s has no partition %d: the last one is %d"

// topic describes a topic that has all of the given partitions. need is the permission that the caller is about to use.
func (c *Client) topic(ctx context.Context, name, need string, create bool, partitions ...int32) (*kmsg.MetadataResponseTopic, error) {
	found, err := c.metadata(ctx, create, name)
	if err != nil || len(found) != 1 {
		return nil, cmp.Or(err, fmt.Errorf("topic %s: the broker did not describe it", name))
	}
	t := &found[0]
	switch err := kerr.ErrorForCode(t.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil, fmt.Errorf("topic %s %w", name, ErrNoTopic)
	case errors.Is(err, kerr.TopicAuthorizationFailed) && create:
		if _, err := c.topic(ctx, name, need, false); err != nil { // the refusal may be that of creating it
			return nil, err
		}
		return nil, denied(err, need, name, "")
	case err != nil:
		return nil, denied(fmt.Errorf("topic %s: %w", name, err), need, name, "")
	}
	for _, p := range partitions {
		if p < 0 || int(p) >= len(t.Partitions) {
			return nil, fmt.Errorf(noPartition, name, p, len(t.Partitions)-1)
		}
	}
	return t, nil
}

// TopicNames are those that the user may describe.
func (c *Client) TopicNames(ctx context.Context) ([]string, error) {
	all, err := c.admin.ListTopics(ctx)
	return all.Names(), err
}

// DeniedError says which permission the user lacks.
type DeniedError struct{ text string }

func (e *DeniedError) Error() string { return e.text }

func denialf(format string, args ...any) error { return &DeniedError{fmt.Sprintf(format, args...)} }

// denied names the permission that a refused request needs. Other errors stay as they are.
func denied(err error, need, topic, group string) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return denialf("%s: requires the permission %s on topic %s", kerr.TopicAuthorizationFailed.Message, need, topic)
	case errors.Is(err, kerr.ClusterAuthorizationFailed) && topic != "": // of InitProducerId, which any writable topic allows
		return denialf("%s: requires the permission %s on topic %s", kerr.ClusterAuthorizationFailed.Message, need, topic)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return GroupDenial(need, group)
	}
	return err
}

// GroupDenial is the error for a user who lacks a permission on a group.
func GroupDenial(need, group string) error {
	return denialf("%s: requires the permission %s on group %s", kerr.GroupAuthorizationFailed.Message, need, safetext.Name(group))
}

// afterInterrupt outlasts ctx by closeTimeout.
func afterInterrupt(ctx context.Context) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(closeTimeout, cancel) })
	return longer, func() { stop(); cancel() }
}
