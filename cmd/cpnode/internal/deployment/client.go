package deployment

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// userName is what needs no escape in a file name, a properties file or a JAAS entry.
var userName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// Client is the paths of a user's files.
type Client struct {
	Password   string `json:"password_file"`
	Java       string `json:"java_file"`
	Librdkafka string `json:"librdkafka_file"`
}

// ClientFiles returns where the files of a user are.
func ClientFiles(dir, user string) Client {
	base := filepath.Join(dir, clientsDir, user)
	return Client{Password: base + ".password", Java: base + ".properties", Librdkafka: base + ".kcat"}
}

// AddClient writes a new password for a user, and the settings of clients that log in with it.
func AddClient(dir, user string) (warnings []string, _ error) {
	switch {
	case !userName.MatchString(user):
		return nil, fmt.Errorf("user %q: must be up to 64 letters, digits, '.', '_', '@' and '-', and begin with a letter or digit", user)
	case user == brokerUser:
		return nil, fmt.Errorf("user %s is reserved for the brokers: choose another name", user)
	}
	t, err := readTopology(dir)
	if err != nil {
		return nil, err
	}
	files := tree{}
	if err := addClient(files, dir, t, user, newPassword()); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(javaMechanisms, t.enables) {
		warnings = append(warnings,
			"Kafka clients cannot log in with a password: add "+ops.ScramSHA512+" to "+mechanismsKey+" on all hosts")
	}
	return warnings, files.create(dir)
}

const mechanismsKey = "sasl.enabled.mechanisms"

// The mechanisms for a password, the preferred one first. librdkafka prefers PLAIN, because its SCRAM fails before version 2.6.1.
var (
	javaMechanisms       = []string{ops.ScramSHA512, ops.ScramSHA256, access.Plain}
	librdkafkaMechanisms = []string{access.Plain, ops.ScramSHA512, ops.ScramSHA256}
)

// enables reports whether all hosts accept a mechanism, since a client may connect to any of them.
func (t *topology) enables(mechanism string) bool {
	return !slices.ContainsFunc(t.hosts, func(h Host) bool { return len(h.mechanisms) > 0 && !slices.Contains(h.mechanisms, mechanism) })
}

// mechanismOf returns the first that the hosts accept, or else the one that AddClient tells the operator to enable.
func (t *topology) mechanismOf(preferred []string) string {
	if i := slices.IndexFunc(preferred, t.enables); i >= 0 {
		return preferred[i]
	}
	return ops.ScramSHA512
}

func loginModuleOf(mechanism string) string {
	if mechanism == access.Plain {
		return "plain.PlainLoginModule"
	}
	return "scram.ScramLoginModule"
}

const javaSettings = `# For Java clients and Kafka's tools. On another machine, copy ca.pem there and correct its path.
bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=%s
sasl.jaas.config=org.apache.kafka.common.security.%s required username="%s" password="%s";
`

const librdkafkaSettings = `# For kcat and other librdkafka clients. On another machine, copy ca.pem there and correct its path.
bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.ca.location=%s
sasl.mechanism=%s
sasl.username=%s
sasl.password=%s
`

// The timeouts shorten a client's pause when a broker's machine vanishes. docs/guide/connecting.md explains them, and the benchmark's
// failover workloads measure them.
//
// A request timeout must exceed the time of a slow upload, and must come with idempotence, because the retry of a request that has
// timed out can duplicate or reorder records. Java's producer is idempotent by default. Setting that explicitly would only make
// Java reject acks=1. librdkafka gets no socket.connection.setup.timeout.ms, because versions before 1.9 reject the key.
// Its settings are comments, because its idempotent producer can multiply the bill.
const (
	javaTimeouts = `# Leave a broker sooner if its machine vanishes. Remove request.timeout.ms for a producer without idempotence or acks=all.
request.timeout.ms=10000
socket.connection.setup.timeout.ms=3000
`
	librdkafkaTimeouts = `# To leave a broker sooner if its machine vanishes, enable the first setting for a consumer, and both for a producer.
# Without idempotence, a timeout can duplicate records. With idempotence, a producer with many partitions costs more.
#socket.timeout.ms=10000
#enable.idempotence=true
`
)

func addClient(files tree, dir string, t *topology, user string, password []byte) error {
	ca, err := filepath.Abs(filepath.Join(dir, caFile)) // clients resolve a relative path in their working directory
	if err != nil {
		return err
	}
	names, brokers, secret := ClientFiles("", user), strings.Join(t.bootstrapServers(), ","), bytes.TrimSpace(password)
	files[names.Password] = password
	ofJava := t.mechanismOf(javaMechanisms)
	files[names.Java] = fmt.Appendf(nil, javaSettings, brokers, escapeForJava(ca), ofJava, loginModuleOf(ofJava), user, secret)
	ofLibrdkafka := t.mechanismOf(librdkafkaMechanisms)
	files[names.Librdkafka] = fmt.Appendf(nil, librdkafkaSettings, brokers, ca, ofLibrdkafka, user, secret)
	if ofLibrdkafka != access.Plain {
		files[names.Librdkafka] = append(files[names.Librdkafka], "# SCRAM needs librdkafka 2.6.1 or later.\n"...)
	}
	files[names.Java] = append(files[names.Java], javaTimeouts...)
	files[names.Librdkafka] = append(files[names.Librdkafka], librdkafkaTimeouts...)
	return nil
}

// escapeForJava makes text a value of a properties file, which Java reads as ISO 8859-1.
func escapeForJava(text string) string {
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < ' ' || unit > '~' || unit == '\\' {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		} else {
			escaped.WriteByte(byte(unit))
		}
	}
	return escaped.String()
}
