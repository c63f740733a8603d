package server

import (
	"cmp"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/server/tableoverride"
)

// Config configures a Server. Start from DefaultConfig. The fields correspond to the keys of docs/configuration.md,
// and validation errors name those keys.
type Config struct {
	// Node configures the Raft node. Start sets its logger, its registerer and its HTTP addresses.
	Node raftnode.Config

	// HTTPAddr and HTTPSAddr are the host:port of the HTTP API, without and with TLS. An empty address leaves the
	// listener out, and port 0 picks a free port.
	HTTPAddr, HTTPSAddr string
	// HTTPAdvertise and HTTPSAdvertise are the addresses given to clients. The default is the listener's address,
	// with the host of the Raft address if the listener is bound to all interfaces.
	HTTPAdvertise, HTTPSAdvertise string
	// RequestMemory is api.EmbeddedConfig.RequestMemory.
	RequestMemory int64

	// KafkaAddr and KafkaTLSAddr are the Kafka listeners, without and with TLS. They need an object store.
	KafkaAddr, KafkaTLSAddr string
	// KafkaListeners are named Kafka listeners beside those two, which have the names PLAINTEXT and SSL:
	// "INTERNAL://:19092,HOST://:9092". KafkaAdvertisedListeners has the addresses that their clients are told, in the same
	// form, and KafkaProtocolMap their security protocols: "INTERNAL:PLAINTEXT,HOST:SASL_SSL".
	KafkaListeners, KafkaAdvertisedListeners, KafkaProtocolMap string
	// KafkaOptional makes a KafkaAddr that cannot be bound a warning instead of an error.
	KafkaOptional bool
	// Kafka configures the broker. Start sets its cluster id, and fills in its node id, logger, registerer, policy
	// and advertised addresses where they are unset.
	Kafka broker.Config

	// SchemaRegistry configures the schema registry, which is off by default.
	SchemaRegistry SchemaRegistry

	// Tables configures the Iceberg tables of topics.
	Tables Tables

	// TLS configures HTTPSAddr and the other listeners with TLS.
	TLS TLS
	// ListenerTLS overrides TLS for single Kafka listeners.
	ListenerTLS ListenerTLS
	// TLSProtocols and TLSCipherSuites limit what all client listeners negotiate, and SASLMechanisms how Kafka clients log in. Each is
	// a list with commas, in Kafka's spelling; empty sets no limit.
	TLSProtocols, TLSCipherSuites, SASLMechanisms string
	// PrincipalRules name the users of client certificates, in the syntax of access.ParsePrincipalRules.
	PrincipalRules string
	// HTTPInsecure and KafkaInsecure admit clients from beyond loopback without authentication or TLS. Insecure
	// implies both, and Node.Insecure.
	HTTPInsecure, KafkaInsecure, Insecure bool
	// SuperUsers lists the principals that ACLs do not limit: "User:alice;Group:operators".
	SuperUsers string
	// OAuth names the provider whose tokens the Kafka and HTTP listeners accept.
	OAuth oauth.Config
	// AuditLogFile is the file of the audit log, or "stdout". Empty writes none.
	AuditLogFile string
	// AllowedHosts lists, separated by commas, further Host headers that a loopback HTTP listener accepts. On other
	// listeners without TLS they apply to the changes that a browser makes without a login.
	AllowedHosts string
	// UIReadOnly turns off the actions of the web UI. The HTTP API and the Kafka listeners are not affected.
	UIReadOnly bool

	// ObjectStore names the object store. With type NoObjectStore the node neither writes nor deletes objects.
	ObjectStore objectstore.Config
	// ObjectSecretFile is a file that holds ObjectStore.S3.SecretKey.
	ObjectSecretFile string
	// Objects, if set, is used instead of ObjectStore. The caller closes it after the server.
	Objects objectstore.Store
	// PrivateObjects declares that the directory store holds only what this cluster's Kafka listeners write. Start
	// creates the directory, and files committed through the API are left to whoever committed them.
	PrivateObjects bool
	// StoreProbeInterval is the time between two checks of the object store. Each is one GET while the store works.
	// It also paces the roll call of RestoreClusterID, so the restoring node needs at least that of the lost cluster.
	StoreProbeInterval time.Duration
	// StoreFailover lets the broker leave service, and the node give up the leadership, while only others can use the object store.
	StoreFailover bool
	// InlineBytes is Node.Settings.InlineBytes. It applies only if the gatherer runs.
	InlineBytes int64

	// Archive configures the archive of the state in the object store. A store in memory gets none.
	Archive archive.Config
	// ArchiveWindow replaces a shorter FileCleaner.Retention while the cluster has an archive. It is how far back the
	// cluster can be restored.
	ArchiveWindow time.Duration
	// RestoreClusterID names a cluster that has lost all its disks. If the node with the greatest ID is empty, its Start
	// waits for the peers. It restores from the archive if all are empty, that cluster owns the prefix, and none of its
	// nodes responds, through the object store or at its raft address. The leader then adds the empty peers. A value that
	// fails these checks is noted in the data directory, and ignored until the node has been started without it.
	//
	// If one node still has that cluster's state, its Start recovers the cluster from it instead, provided that all other
	// peers respond and are empty, that the archive is not ahead, and that none of that cluster's nodes responds.
	RestoreClusterID string
	// AdminPasswordsDir has a file for each administrator that the leader maintains: the user's name, holding the password.
	AdminPasswordsDir string
	// BrokerPasswordsDir is the same for the users of brokers without disks, who get only the permissions that those need. It
	// requires AdminPasswordsDir.
	BrokerPasswordsDir string
	// AccessInitiallyOn turns access control on in a cluster without users, before the leader creates those of
	// AdminPasswordsDir. The node is not ready until there is a user.
	AccessInitiallyOn bool

	// ScrubPeriod is the time within which the leader reads all objects and all files of tables, to find damage. 0 turns that off.
	ScrubPeriod time.Duration
	// RepairCopy, if set, is a mirror's copy from which the leader repairs missing and corrupt objects. The server only gets and lists
	// its objects. The caller closes it after the server.
	RepairCopy objectstore.Store

	// TopicPurger, FileCleaner, OrphanScanner, Pruner, Merge, Gather and Compact configure the background workers.
	TopicPurger   purger.TopicPurgerConfig
	FileCleaner   purger.FileCleanerConfig
	OrphanScanner purger.OrphanScannerConfig
	Pruner        pruner.Config
	Merge         merge.Config
	Gather        merge.GatherConfig
	Compact       merge.CompactConfig
	// DisabledWorkers names the workers that do not run, as `cpnode worker run` does. This happens without each:
	//
	//   - topic-purger: deleted topics keep their batches.
	//   - file-cleaner: objects without batches stay, and get-files-to-delete lists them.
	//   - retention-enforcer: retention.ms and retention.bytes have no effect.
	//   - consolidation-pruner: batches stay after they were copied to tiered storage.
	//   - cross-tier-reporter: the reported log start offsets of tiered storage are not committed.
	//   - producer-expirer, fence-expirer, replay-expirer: idle producers, old fences and old commit results stay.
	//   - offset-expirer: the offsets of empty consumer groups stay.
	//   - transaction-aborter: transactions never time out, so a dead producer blocks read_committed consumers.
	//   - transaction-expirer: unused transactional ids, and the aborts of deleted records, stay.
	//   - orphan-scanner: orphaned objects are neither deleted nor counted.
	//   - table-sweeper: the unneeded files of tables stay, and lost ones are not noticed.
	//   - scrubber: nothing looks for damage before a reader meets it. It runs only with ScrubPeriod.
	//   - repairer: missing and corrupt objects are neither listed nor repaired, and the scrubber does not run.
	//   - archiver: the cluster cannot be restored from the object store.
	//   - merger: each small record batch keeps its own row.
	//   - compactor: compacted topics keep every record.
	//   - gatherer: inline writes are turned off. Transaction markers stay in the state, and merging stops at the first.
	DisabledWorkers []string

	// Logger receives the log of all parts; nil means slog.Default().
	Logger *slog.Logger
	// Registry receives the metrics of all parts and is served at /metrics; nil means a new one. Two servers
	// cannot share a registry.
	Registry *prometheus.Registry
	// Version is the release that the HTTP API reports.
	Version string

	networkSetting //nolint:unused // package hostnet calls its methods
	tableSetting   //nolint:unused // package tableoverride calls its method
}

// networkSetting lets the simulator replace the network.
type networkSetting = hostnet.Setting //nolint:unused // as for its field

// tableSetting lets the simulator run tables.
type tableSetting = tableoverride.Setting //nolint:unused // as for its field

// The default addresses.
const (
	DefaultHTTPAddr = "127.0.0.1:7480"
	DefaultRaftAddr = "127.0.0.1:7490"
)

// DefaultConfig returns the defaults of `cpnode serve`. Only Node.NodeID must be added.
func DefaultConfig() Config {
	node := raftnode.DefaultConfig()
	node.DataDir, node.RaftAddr = "cpnode-data", DefaultRaftAddr
	return Config{
		Node: node, HTTPAddr: DefaultHTTPAddr, RequestMemory: api.DefaultRequestMemory,
		Kafka: broker.DefaultConfig(), TLS: TLS{ClientAuth: ClientAuthNone}, OAuth: oauth.DefaultConfig(),
		ObjectStore: objectstore.Config{Type: NoObjectStore},
		InlineBytes: ops.DefaultInlineBytes, StoreProbeInterval: storehealth.DefaultInterval, StoreFailover: true,
		Archive: archive.DefaultConfig(), ArchiveWindow: DefaultArchiveWindow,
		TopicPurger: purger.DefaultTopicPurgerConfig(), FileCleaner: purger.DefaultFileCleanerConfig(),
		OrphanScanner: purger.DefaultOrphanScannerConfig(), Pruner: pruner.DefaultConfig(),
		Merge: merge.DefaultConfig(), Gather: merge.DefaultGatherConfig(), Compact: merge.DefaultCompactConfig(),
	}
}

// ServesKafka reports whether the node has a Kafka listener.
func (c *Config) ServesKafka() bool {
	return c.KafkaAddr != "" || c.KafkaTLSAddr != "" || len(listItems(c.KafkaListeners)) > 0
}

// raftConfig is Node with the settings that apply to all listeners.
func (c *Config) raftConfig() raftnode.Config {
	node := c.Node
	node.Insecure = node.Insecure || c.Insecure
	node.ClientCAFile = c.TLS.ClientCAFile
	return node
}

// commaBeforePrincipal matches where people, and YAML lists, separate principals by a comma. Kafka uses semicolons
// because certificate subjects contain commas.
var commaBeforePrincipal = regexp.MustCompile(`,\s*(User:|Group:)`)

// SuperPrincipals returns the principals of SuperUsers.
func (c *Config) SuperPrincipals() (principals []string) {
	for p := range strings.SplitSeq(commaBeforePrincipal.ReplaceAllString(c.SuperUsers, ";$1"), ";") {
		if p = strings.TrimSpace(p); p != "" {
			principals = append(principals, p)
		}
	}
	return principals
}

// allowedHosts is AllowedHosts with the node's own names.
func (c *Config) allowedHosts() string {
	return c.AllowedHosts + "," + c.HTTPAddr + "," + c.HTTPAdvertise + "," + c.Tables.CatalogAddr
}

func networkPolicy(insecure bool) access.Policy {
	return access.Policy{AskBeyondLoopback: !insecure, TrustNetwork: insecure}
}

// withPrincipalRules leaves a policy the rules and the mechanisms that it has.
func (c *Config) withPrincipalRules(p access.Policy) access.Policy {
	rules, _ := access.ParsePrincipalRules(c.PrincipalRules) // validated
	p.PrincipalRules = cmp.Or(p.PrincipalRules, rules)
	p.Mechanisms = cmp.Or(p.Mechanisms, strings.Join(c.saslMechanisms(), ","))
	return p
}
