package deployment

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf16"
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
func AddClient(dir, user string) error {
	switch {
	case !userName.MatchString(user):
		return fmt.Errorf("user %q: must be up to 64 letters, digits, '.', '_', '@' and '-', and begin with a letter or digit", user)
	case user == brokerUser:
		return fmt.Errorf("user %s is that of the brokers: choose another name", user)
	}
	t, err := readTopology(dir)
	if err != nil {
		return err
	}
	files := tree{}
	if err := addClient(files, dir, t, user, newPassword()); err != nil {
		return err
	}
	return files.create(dir)
}

const javaSettings = `# For Java clients and Kafka's tools. On another machine, copy ca.pem there and correct its path.
bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";
`

// librdkafkaSettings use PLAIN, because SCRAM fails before librdkafka 2.6.1.
const librdkafkaSettings = `# For kcat and other clients of librdkafka. On another machine, copy ca.pem there and correct its path.
bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.ca.location=%s
sasl.mechanism=PLAIN
sasl.username=%s
sasl.password=%s
`

func addClient(files tree, dir string, t *topology, user string, password []byte) error {
	ca, err := filepath.Abs(filepath.Join(dir, caFile)) // clients resolve a relative path in their working directory
	if err != nil {
		return err
	}
	names, brokers, secret := ClientFiles("", user), strings.Join(t.bootstrapServers(), ","), bytes.TrimSpace(password)
	files[names.Password] = password
	files[names.Java] = fmt.Appendf(nil, javaSettings, brokers, escapeForJava(ca), user, secret)
	files[names.Librdkafka] = fmt.Appendf(nil, librdkafkaSettings, brokers, ca, user, secret)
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
