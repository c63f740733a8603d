package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/test/framework/certs"
)

const productionProperties = `# broker 3
process.roles=broker,controller
node.id = 3
controller.quorum.voters=1@k1:9093,2@k2:9093,3@k3:9093
controller.listener.names=CONTROLLER
listeners=internal://0.0.0.0:9092,\
    EXTERNAL://0.0.0.0:9094, CONTROLLER://:9093
advertised.listeners=INTERNAL://k3.example.org:9092,EXTERNAL://kafka-3.example.org:9094
listener.security.protocol.map=CONTROLLER:SSL,INTERNAL:SASL_PLAINTEXT,EXTERNAL:SASL_SSL
listener.name.internal.plain.sasl.jaas.config=PlainLoginModule required \
    username="admin" password="hunter2"
    user_hunter2="hunter2";
ssl.keystore.location=/etc/kafka/hunter2.jks
ssl.keystore.password=hunter2
hunter2.again
ssl.client.auth=required
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:CN=k3,O=Acme Corp
broker.rack: eu-1c
log.dirs=/data/a,/data/b
log.retention.hours=72
log.retention.bytes=-1
message.max.bytes=10485760
auto.create.topics.enable=FALSE
log.cleaner.enable true
num.partitions=${hunter2}
group.max.size=2147483647
vendor.plugin.token=hunter2
`

// importing also has the result pass the check that serve makes.
func importing(t *testing.T, text string, flags ...string) (imported config.Imported, report string) {
	args := append([]string{"config", "import", secretFile(t, text), "--data-dir", filepath.Join(t.TempDir(), "data")}, flags...)
	r, asJSON := cpnode(t, args...), mustRun(t, append(args, "-o=json")...)
	require.NoError(t, json.Unmarshal([]byte(asJSON), &imported))
	require.Equal(t, imported.File, r.stdout)
	require.NotContains(t, r.stderr+asJSON, "hunter2")
	mustRun(t, "config", "validate", "--config", secretFile(t, r.stdout))
	return imported, r.stderr
}

func TestConfigImport(t *testing.T) {
	t.Parallel()
	own, store := certs.New(t).Issue(t.TempDir()), "file://"+t.TempDir()
	imported, report := importing(t, "\ufeff"+strings.ReplaceAll(productionProperties, "\n", "\r\n"),
		"--tls.cert.file", own.CertFile, "--tls.key.file", own.KeyFile, "--object.store.url", store)
	delete(imported.Settings, "data.dir")
	require.Equal(t, map[string]string{
		"node.id": "3", "broker.rack": "eu-1c", "super.users": "User:admin;User:CN=k3,O=Acme Corp", "object.store.url": store,
		"listeners":                      "INTERNAL://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094",
		"advertised.listeners":           "INTERNAL://k3.example.org:9092,EXTERNAL://kafka-3.example.org:9094",
		"listener.security.protocol.map": "INTERNAL:SASL_PLAINTEXT,EXTERNAL:SASL_SSL",
		"log.retention.hours":            "72", "log.retention.bytes": "-1",
		"message.max.bytes": "10485760", "auto.create.topics.enable": "false",
		"compaction.enable": "true", "tls.cert.file": own.CertFile, "tls.key.file": own.KeyFile,
	}, imported.Settings)
	for _, line := range []string{
		`12 +\(not shown\)`, `14 +ssl.keystore.password`,
		`20 +log.dirs +records are stored in the object store`, `num.partitions +its value is a variable`,
		`group.max.size +group.max.size must be 1 to`, `vendor.plugin.token +cpnode has no such setting`,
		"TODO: This is a single-node cluster", "cpnode access on",
	} {
		require.Regexp(t, line, report)
	}

	imported, report = importing(t, productionProperties)
	require.Equal(t, "INTERNAL://0.0.0.0:9092", imported.Settings["listeners"])
	require.Contains(t, report, "The listener EXTERNAL (SASL_SSL) was omitted")

	imported, report = importing(t, "broker.id=0\nzookeeper.connect=localhost:2181\nadvertised.listeners=SSL://a:1")
	require.Contains(t, report, "SSL is advertised")
	require.Equal(t, "PLAINTEXT://:9092", imported.Settings["listeners"])
	require.NotContains(t, imported.Settings, "kafka.insecure")
	require.Contains(t, report, "cpnode keeps them")

	imported, report = importing(t, "node.id=1\nlog.retention.ms=${RETENTION}\nlog.retention.hours=1")
	require.NotContains(t, imported.Settings, "log.retention.hours")
	require.Contains(t, report, "log.retention.ms overrides it")
}

func TestConfigImportAdvisesOnZones(t *testing.T) {
	t.Parallel()
	_, report := importing(t, "node.id=1\nbroker.rack=a\nreplica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
	require.Regexp(t, `replica.selector.class +consumers with client.rack always`, report)
	require.Contains(t, report, "Set client.subnet.zone.map")
	_, report = importing(t, "node.id=1")
	require.NotContains(t, report, "client.subnet.zone.map")
}

func TestZoneKeysInAFile(t *testing.T) {
	t.Parallel()
	file := func(text string) string {
		return secretFile(t, "node.id: &own a\nkafka.listen.addr: 127.0.0.1:9092\nobject.store.url: file://"+t.TempDir()+"\n"+text)
	}
	good := file("client.subnet:\r\n  zone.map:\r\n    10.0.0.0/20: *own\r\n    2001:db8::/56: b\r\nlistener.zone.map: [plaintext: a]\r\n")
	mustRun(t, "config", "validate", "--config", good)
	require.Contains(t, mustRun(t, "config", "print", "--config", good), " 10.0.0.0/20=a,2001:db8::/56=b ")
	for text, says := range map[string]string{
		"client.subnet.zone.map:\n  10.0.0.0/20: ~": `client.subnet.zone.map: "10.0.0.0/20=" is not SUBNET=ZONE`,
		"listener.zone.map: PLAIN:a":                `listener.zone.map: there is no listener "PLAIN"`,
		"listener.zone.map: PLAINTEXT:a SSL:b":      "separate entries with commas",
		"client.rack: a":                            "a broker has broker.rack",
	} {
		require.Contains(t, cpnode(t, "config", "validate", "--config", file(text)).stderr, says)
	}
}

func TestConfigImportKeepsClientCertificatesRequired(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	own := ca.Issue(t.TempDir())
	text := "node.id=1\nlisteners=SSL://localhost:9093\nssl.client.auth=required\nssl.keystore.location=" +
		secretFile(t, string(certs.Read(t, own.KeyFile, own.CertFile)))
	imported, _ := importing(t, text)
	require.Empty(t, imported.Settings["listeners"], "no CA could check them")
	imported, _ = importing(t, text+"\nssl.truststore.location="+ca.File)
	require.Subset(t, imported.Settings,
		map[string]string{"listeners": "SSL://localhost:9093", "tls.client.auth": "required", "tls.client.ca.file": ca.File})
}

func TestConfigImportKeepsTheReplicationListenerApart(t *testing.T) {
	t.Parallel()
	brokers, clients := certs.New(t), certs.New(t)
	own, ofBrokers := clients.Issue(t.TempDir()), brokers.Issue(t.TempDir())
	store := secretFile(t, string(certs.Read(t, own.KeyFile, own.CertFile)))
	brokerStore := secretFile(t, string(certs.Read(t, ofBrokers.KeyFile, ofBrokers.CertFile)))
	text := `node.id=0
listeners=REPLICATION-9091://localhost:9091,TLS-9093://localhost:9093,MTLS-9094://localhost:9094
listener.security.protocol.map=REPLICATION-9091:SSL,TLS-9093:SSL,MTLS-9094:SSL
inter.broker.listener.name=REPLICATION-9091
listener.name.replication-9091.ssl.client.auth=required
listener.name.replication-9091.ssl.keystore.location=` + brokerStore + `
listener.name.mtls-9094.ssl.client.auth=required
listener.name.mtls-9094.ssl.truststore.location=clients.p12
ssl.keystore.location=` + store + `
listener.name.replication-9091.ssl.truststore.location=`

	imported, _ := importing(t, text+brokers.File, "--tls.client.ca.file", clients.File)
	require.NotContains(t, imported.Settings, "tls.client.auth")
	require.Subset(t, imported.Settings, map[string]string{
		"tls.cert.file": store, "tls.client.ca.file": clients.File,
		"listener.tls.cert.file.map":      "REPLICATION-9091=" + brokerStore,
		"listener.tls.key.file.map":       "REPLICATION-9091=" + brokerStore,
		"listener.tls.client.ca.file.map": "REPLICATION-9091=" + brokers.File,
		"listener.tls.client.auth.map":    "MTLS-9094=required,REPLICATION-9091=required",
	})

	imported, report := importing(t, text+"cluster.p12", "--tls.client.ca.file", clients.File)
	require.Equal(t, "TLS-9093://localhost:9093,MTLS-9094://localhost:9094", imported.Settings["listeners"])
	require.Contains(t, report, "The listener REPLICATION-9091 (SSL) was omitted")
}

func TestConfigImportOfLogins(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	own := ca.Issue(t.TempDir())
	const rules, audience = "ssl.principal.mapping.rules", "sasl.oauthbearer.expected.audience"
	const sasl = "listeners=A://localhost:9092\nlistener.security.protocol.map=A:SASL_PLAINTEXT\n"
	const oauth = sasl + "sasl.enabled.mechanisms=OAUTHBEARER\n"
	const issuer = oauth + "sasl.oauthbearer.expected.issuer=https://login.example.org\n"
	const strimzi = oauth + `listener.name.a.oauthbearer.sasl.jaas.config=M required oauth.client.secret="hunter2" ` +
		`oauth.valid.issuer.uri="https://login.example.org" oauth.client.id="kafka" `
	mtls := "listeners=SSL://localhost:9093\nssl.client.auth=required\nssl.truststore.location=" + ca.File +
		"\nssl.keystore.location=" + secretFile(t, string(certs.Read(t, own.KeyFile, own.CertFile))) + "\n"
	for _, c := range []struct{ text, key, want, says string }{
		{mtls + rules + `=RULE:^CN=(.*?),O=Acme$/$1/L,DEFAULT`, rules, `RULE:^CN=(.*?),O=Acme$/$1/L,DEFAULT`, ""},
		{mtls + "listener.name.ssl." + rules + "=DEFAULT", rules, "DEFAULT", ""},
		{mtls + rules + "=RULE:(?!a)(.*)/$1/", rules, "RULE:^$//", "authentication on SSL is rejected"},
		{issuer + "listener.name.a.oauthbearer." + audience + "=kafka", audience, "kafka", "accept the tokens"},
		{issuer, "sasl.oauthbearer.expected.issuer", "", "OAUTHBEARER on A is disabled"},
		{strimzi + `oauth.check.audience="true";`, audience, "kafka", "accept the tokens"},
		{strimzi + `;`, audience, "", "OAUTHBEARER on A is disabled"},
		{strimzi + `oauth.check.audience="true" oauth.custom.claim.check="@.a == 1";`, audience, "", "OAUTHBEARER on A is disabled"},
		{sasl, "", "", "Kerberos (GSSAPI) on A is not supported"},
		{sasl + "sasl.enabled.mechanisms=PLAIN", "", "", "Passwords for PLAIN on A"},
		{sasl + "sasl.enabled.mechanisms=PLAIN\nlistener.name.a.plain.sasl.server.callback.handler.class=Ldap", "", "", "callback handler"},
		{sasl + "delegation.token.secret.key=hunter2", "", "", "delegation tokens is not supported"},
	} {
		imported, _ := importing(t, "node.id=1\n"+c.text)
		require.Equal(t, c.want, imported.Settings[c.key], c.text)
		require.Contains(t, strings.Join(imported.Todo, "\n"), c.says, c.text)
	}
}

func TestConfigImportDeletesAndAdmitsNoMoreThanKafka(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	own := ca.Issue(t.TempDir())
	tls := "listeners=A://localhost:9093,B://localhost:9094\nlistener.security.protocol.map=A:SSL,B:SSL" +
		"\nssl.truststore.location=" + ca.File +
		"\nssl.keystore.location=" + secretFile(t, string(certs.Read(t, own.KeyFile, own.CertFile))) + "\n"
	const retention, protocols = "log.retention.hours=168\nlog.retention.bytes=1000\n", "listener.security.protocol.map"
	for _, c := range []struct{ text, key, want string }{
		{retention + "log.cleanup.policy=compact", "log.cleanup.policy", "compact"},
		{retention + "log.cleanup.policy=", "log.retention.bytes", "1000"},
		{"log.message.timestamp.after.max.ms=9223372036854775807", "message.timestamp.after.max.ms", "315360000000"},
		{"log.message.timestamp.difference.max.ms=9223372036854775807", "message.timestamp.after.max.ms", "315360000000"},
		{retention + "log.cleanup.policy=${POLICY}", "log.retention.hours", ""},
		{retention + "log.cleanup.policy=compact, delete", "log.retention.hours", "168"},
		{retention + "log.message.timestamp.type=LogAppendTime", "log.message.timestamp.type", "LogAppendTime"},
		{retention + "log.message.timestamp.type=${TYPE}", "log.retention.hours", ""},
		{"log.message.timestamp.difference.max.ms=5000", "log.message.timestamp.before.max.ms", "5000"},
		{"log.message.timestamp.difference.max.ms=5000", "message.timestamp.after.max.ms", "5000"},
		{"log.message.timestamp.difference.max.ms=5000\nlog.message.timestamp.after.max.ms=7", "message.timestamp.after.max.ms", "7"},
		{"offsets.retention.minutes=2147483647", "offsets.retention.minutes", "5256000"},
		{"log.retention.check.interval.ms=9223372036854775807", "retention.enforcement.interval.ms", "31536000000"},
		{"transactional.id.expiration.ms=${MS}", "transactional.id.expiration.ms", "0"},
		{"log.cleaner.enable=${CLEAN}", "compaction.enable", "false"},
		{"log.cleaner.min.compaction.lag.ms=${LAG}", "compaction.enable", "false"},
		{"log.cleaner.min.compaction.lag.ms=1", "log.cleaner.min.compaction.lag.ms", "1"},
		{"log.cleaner.delete.retention.ms=86400000", "compaction.enable", ""},
		{"delete.topic.enable=false", "delete.topic.enable", "false"},
		{"listeners=PLAINTEXT://localhost:9092\nauthorizer.class.name=a.B", protocols, "LOCAL_PLAINTEXT:SASL_PLAINTEXT"},
		{tls + "ssl.client.auth=${AUTH}", "tls.client.auth", "required"},
		{tls + "ssl.client.auth=required\nlistener.name.b.ssl.truststore.location=other.pem", protocols, "A:SSL"},
	} {
		imported, _ := importing(t, "node.id=1\n"+c.text)
		require.Equal(t, c.want, imported.Settings[c.key], c.text)
	}
	imported, _ := importing(t, "node.id=1\nlog.cleanup.policy=")
	require.Contains(t, imported.File, "\nlog.cleanup.policy: \"\"\n")
}

func TestKafkaFilesGetHints(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ command, text, says string }{
		{"import", "process.roles=controller\nnode.id=1", "a controller's file"},
		{"import", "bootstrap.servers=a:1", "no Kafka broker setting"},
		{"import", "process.roles=\"broker\"\nlisteners=\"A://:1\"", "listeners: .*without quotes"},
		{"import", "listeners=A://:9092", "has no security protocol"},
		{"validate --config", productionProperties, "config import"},
		{"validate --config", "node.id=1\n", "config import"},
		{"validate --config", "ssl.enabled.protocol: TLSv1.3", `unknown key \(did you mean ssl.enabled.protocols\?\)`},
		{"validate --config", "node.id: a\nlog.dirs: /data", "line 2: log.dirs: unknown key; it is Apache Kafka's: .*data.dir"},
		{"validate --config", "broker.id: 1", "use node.id"},
		{"validate --config", "nod.id: 1", "did you mean node.id"},
	} {
		require.Regexp(t, c.says, typing(t, exitUsage, "", "config "+c.command+" "+secretFile(t, c.text)))
	}
}

func TestConfigImportOfProtocolsSuitesAndMechanisms(t *testing.T) {
	t.Parallel()
	const protocols, suites, mechanisms = "ssl.enabled.protocols", "ssl.cipher.suites", "sasl.enabled.mechanisms"
	const sasl = "listeners=A://localhost:9092,B://localhost:9093\nlistener.security.protocol.map=A:SASL_PLAINTEXT,B:SASL_SSL\n"
	const dhe = "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct{ text, key, want, says string }{
		{protocols + "=TLSv1.2,TLSv1.1,TLSv1", protocols, "TLSv1.2", "were omitted: TLSv1.1, TLSv1."},
		{protocols + "=TLSv1.1", protocols, "", "none of its items is supported"},
		{suites + "=TLS_AES_256_GCM_SHA384, " + dhe, suites, "TLS_AES_256_GCM_SHA384", "were omitted: " + dhe},
		{suites + "=" + dhe, suites, "", "none of its items is supported"},
		{protocols + "=TLSv1.2\n" + suites + "=TLS_AES_256_GCM_SHA384," + dhe, suites, "", "no supported cipher suite"},
		{mechanisms + "=SCRAM-SHA-512", mechanisms, "SCRAM-SHA-512", ""},
		{sasl + mechanisms + "=GSSAPI,SCRAM-SHA-512", mechanisms, "SCRAM-SHA-512", "(GSSAPI) on A is not supported"},
		{sasl + mechanisms + "=SCRAM-SHA-512\nlistener.name.b." + mechanisms + "=PLAIN", mechanisms, "PLAIN,SCRAM-SHA-512", "different"},
		{sasl + mechanisms + "=GSSAPI", mechanisms, "", "no client could authenticate"},
		{sasl + mechanisms + "=OAUTHBEARER", mechanisms, "", "no client could authenticate"},
	} {
		imported, _ := importing(t, "node.id=1\n"+c.text)
		require.Equal(t, c.want, imported.Settings[c.key], c.text)
		require.Contains(t, strings.Join(imported.Todo, "\n"), c.says, c.text)
	}
}
