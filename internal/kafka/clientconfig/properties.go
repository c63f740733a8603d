package clientconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
)

// FromProperties takes the connection settings of a Java client, or of librdkafka, and ignores all other keys.
func FromProperties(f properties.File) (c Config, err error) {
	c.Brokers, c.ClientID = properties.List(f.Get("bootstrap.servers")), f.Get("client.id")
	protocol := strings.ToUpper(cmp.Or(f.Get("security.protocol"), "PLAINTEXT"))
	if !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
		return c, errors.New("security.protocol: must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}
	if strings.HasPrefix(protocol, "SASL_") {
		err = c.setLogin(f)
	} else if f.Get("security.protocol") == "" && f.Get("sasl.jaas.config", "sasl.username", tokenEndpointKey) != "" {
		err = errors.New("security.protocol: must be SASL_SSL or SASL_PLAINTEXT for the SASL settings to apply")
	}
	if err == nil && strings.HasSuffix(protocol, "SSL") {
		c.TLS, err = tlsConfig(f)
	}
	return c, err
}

func (c *Config) setLogin(f properties.File) (err error) {
	c.Mechanism = strings.ToUpper(f.Get("sasl.mechanism", "sasl.mechanisms"))
	if !slices.Contains([]string{Plain, SCRAM256, SCRAM512, OAuthBearer, MSKIAM}, c.Mechanism) {
		return errors.New("sasl.mechanism: must be SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM; " +
			"Kerberos (GSSAPI, the default) is not supported")
	}
	options := map[string]string{"username": f.Get("sasl.username"), "password": f.Get("sasl.password")}
	if jaas := f.Get("sasl.jaas.config"); jaas != "" {
		if options, err = parseJAAS(jaas); err != nil {
			return fmt.Errorf("sasl.jaas.config: %w", err)
		}
	}
	if c.Mechanism == MSKIAM || usesIAMOverOAuth(f, c.Mechanism) {
		return c.setIAM(f, options)
	}
	if c.Mechanism == OAuthBearer {
		return c.setOAuth(f, options)
	}
	c.User, c.Password = options["username"], options["password"]
	switch {
	case c.User == "" || c.Password == "":
		return errors.New("sasl.jaas.config: must have a username and a password; a separate JAAS file is not read")
	case f.Get("config.providers") != "" && strings.HasPrefix(c.Password, "${"):
		return errors.New("config.providers: are not supported; write the password into the file")
	}
	return nil
}

var (
	jaasModule = regexp.MustCompile(`^\S*\b(Plain|Scram|OAuthBearer|IAM)LoginModule\s+(?i:required|requisite|sufficient|optional)\b`)
	jaasOption = regexp.MustCompile(`^\s*([\w.-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// parseJAAS returns the options of: MODULE required username="NAME" password="SECRET";
func parseJAAS(text string) (map[string]string, error) {
	module := jaasModule.FindString(text)
	if module == "" {
		return nil, errors.New("must begin with ScramLoginModule, PlainLoginModule, OAuthBearerLoginModule or IAMLoginModule and " +
			"`required`; other modules are not supported")
	}
	options, rest := map[string]string{}, text[len(module):]
	for m := jaasOption.FindStringSubmatch(rest); m != nil; m = jaasOption.FindStringSubmatch(rest) {
		options[m[1]], rest = jaasEscape.ReplaceAllString(m[2]+m[3], "$1")+m[4], rest[len(m[0]):]
	}
	switch {
	case strings.TrimSpace(rest) != ";" && strings.TrimSpace(rest) != "",
		strings.ContainsAny(options["username"]+options["clientId"], "“”"):
		return nil, errors.New(`must end with options such as username="NAME" password="SECRET"; in straight quotes, ` +
			`and a line that continues with a backslash`)
	case options["tokenauth"] == "true":
		return nil, errors.New("delegation tokens are not supported")
	}
	return options, nil
}

func tlsConfig(f properties.File) (*tls.Config, error) {
	c := &tls.Config{}
	trusted, err := pemOf(f, "ssl.truststore.certificates", trustStoreKey, "ssl.ca.location")
	if err != nil {
		return nil, err
	}
	if trusted != nil {
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(trusted) {
			return nil, errors.New("the trust store contains no valid certificate")
		}
	}
	if algorithm, set := f.Lookup("ssl.endpoint.identification.algorithm"); set && (algorithm == "" || algorithm == "none") {
		c.InsecureSkipVerify, c.VerifyConnection = true, chainVerifier(c.RootCAs)
	}
	c.Certificates, err = clientCertificate(f)
	return c, err
}

// chainVerifier checks all of a certificate but its host names.
func chainVerifier(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := s.PeerCertificates[0].Verify(options)
		return err
	}
}

func clientCertificate(f properties.File) ([]tls.Certificate, error) {
	chain, err := pemOf(f, "ssl.keystore.certificate.chain", keyStoreKey, "ssl.certificate.location")
	if err != nil || chain == nil {
		return nil, err
	}
	key, err := pemOf(f, "ssl.keystore.key", keyStoreKey, "ssl.key.location")
	if err != nil {
		return nil, err
	}
	if strings.Contains(string(key), "ENCRYPTED") {
		return nil, errors.New("ssl.key.password: encrypted PEM keys are not supported; decrypt the key with `openssl pkey`")
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("the key store must contain a certificate and its private key: %w", err)
	}
	return []tls.Certificate{pair}, nil
}

// pemBlock matches a block whose line breaks were lost to continuation lines, too.
var pemBlock = regexp.MustCompile(`(-----BEGIN [A-Z0-9 ]+-----)([A-Za-z0-9+/=\s]*)(-----END [A-Z0-9 ]+-----)`)

// pemOf is the value of the key inline, or else the first file that one of the other keys names; nil for neither.
func pemOf(f properties.File, inline string, files ...string) ([]byte, error) {
	if text := f.Get(inline); text != "" {
		var blocks []byte
		for _, m := range pemBlock.FindAllStringSubmatch(text, -1) {
			blocks = fmt.Appendf(blocks, "%s\n%s\n%s\n", m[1], strings.Join(strings.Fields(m[2]), ""), m[3])
		}
		if blocks == nil {
			return nil, fmt.Errorf("%s: is not PEM; end each of its lines but the last with a backslash", inline)
		}
		return blocks, nil
	}
	i := slices.IndexFunc(files, func(key string) bool { return f.Get(key) != "" })
	if i < 0 {
		return nil, nil
	}
	data, err := readStore(f, files[i])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", files[i], err)
	}
	return data, nil
}

// TLSWithPrefix reads the ssl.* keys that follow a prefix, such as those of a schema registry's client.
func TLSWithPrefix(f properties.File, prefix string) (*tls.Config, error) {
	var own properties.File
	for _, p := range f {
		if key, ok := strings.CutPrefix(p.Key, prefix); ok {
			own = append(own, properties.Property{Key: key, Value: p.Value, Line: p.Line})
		}
	}
	return tlsConfig(own)
}
