package table

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/tables"
)

// The lines have these words in place of secrets.
const (
	passwordPlaceholder = "<password>"
	tokenPlaceholder    = "<token>"
)

// catalogAccess is how engines reach the catalog. It holds no secret. api/ui/engines.js has the same lines for the web UI.
type catalogAccess struct {
	uri    string
	caFile string // empty if the system's CAs will do
	// At most one of these is set. With neither, the catalog needs no login.
	user     string
	hasToken bool
}

// accessOf gives engines the way of the command itself, as far as they can take it.
func accessOf(ctx context.Context, s *connection.Session) *catalogAccess {
	login := &s.Flags.Login
	endpoint := safetext.WithoutCredentials(s.Flags.Endpoints[0])
	a := &catalogAccess{}
	switch {
	case login.DataDir != "":
		endpoint = cmp.Or(nodeURL(ctx, s), endpoint)
		a.user = someUser(ctx, s)
	case login.TokenFile != "" && !s.Cmd.Flags().Changed("user"):
		a.hasToken = true
	case login.User != "":
		a.user = login.User
	case s.Flags.TLS.Cert != "":
		a.user = someUser(ctx, s)
	}
	a.uri = strings.TrimSuffix(endpoint, "/") + api.CatalogPath
	if ca := s.Flags.TLS.CA; ca != "" && strings.HasPrefix(a.uri, "https:") {
		absolute, _ := filepath.Abs(ca) // it is empty after an error
		a.caFile = cmp.Or(absolute, ca)
	}
	return a
}

// nodeURL returns an address of a node, with TLS if there is one, or "".
func nodeURL(ctx context.Context, s *connection.Session) (url string) {
	status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return ""
	}
	for _, m := range status.Members {
		if m.HTTPSAddr != "" {
			return "https://" + m.HTTPSAddr
		}
		if m.HTTPAddr != "" {
			url = cmp.Or(url, "http://"+m.HTTPAddr)
		}
	}
	return url
}

// someUser returns a placeholder, unless the cluster is known to admit anonymous clients.
func someUser(ctx context.Context, s *connection.Session) string {
	if status, err := s.AccessStatus(ctx, &api.AccessStatusRequest{}); err == nil && !status.On {
		return ""
	}
	return "<user>"
}

func (a *catalogAccess) print(p *output.Printer, table string) {
	for _, engine := range []struct {
		title string
		lines []string
	}{{"DuckDB", a.duckDB(table)}, {"Spark, with iceberg-spark-runtime", a.spark()}, {"PyIceberg", a.pyIceberg(table)}} {
		p.Line(engine.title + ":")
		for _, line := range engine.lines {
			p.Line("  " + line)
		}
	}
	switch {
	case a.hasToken:
		p.Linef("Replace %s with your token.", tokenPlaceholder)
	case a.user != "":
		p.Linef("Replace %s with the user's password, or with one of their tokens.", passwordPlaceholder)
	}
	if a.caFile != "" {
		p.Line("DuckDB verifies the object store with the same CA file, so give it a copy that has the store's CA too.")
	}
	p.Line("Engines read the files with their own credentials.")
}

func (a *catalogAccess) duckDB(table string) (lines []string) {
	if a.caFile != "" {
		lines = append(lines, fmt.Sprintf("SET ca_cert_file = %s; SET enable_server_cert_verification = true;", sqlString(a.caFile)))
	}
	login := "AUTHORIZATION_TYPE 'none'"
	switch {
	case a.hasToken:
		login = "TOKEN " + sqlString(tokenPlaceholder)
	case a.user != "":
		login = fmt.Sprintf("CLIENT_ID %s, CLIENT_SECRET %s, OAUTH2_SERVER_URI %s",
			sqlString(a.user), sqlString(passwordPlaceholder), sqlString(a.tokenURI()))
	}
	if table[0] >= '0' && table[0] <= '9' {
		table = `"` + table + `"`
	}
	return append(lines, fmt.Sprintf("ATTACH '' AS cpnode (TYPE iceberg, ENDPOINT %s, %s);", sqlString(a.uri), login),
		fmt.Sprintf("SELECT * FROM cpnode.%s.%s LIMIT 10;", tables.Namespace, table))
}

func (a *catalogAccess) spark() (lines []string) {
	conf := func(key, value string) string { return "--conf " + shellWord("spark.sql.catalog.cpnode"+key+"="+value) }
	if a.caFile != "" { // Java's own CAs are kept, for the object store
		lines = append(lines,
			`# first: install -m 644 "$JAVA_HOME/lib/security/cacerts" cpnode.jks`,
			"# and:   keytool -importcert -noprompt -keystore cpnode.jks -storepass changeit -alias cpnode -file "+shellWord(a.caFile),
			"--driver-java-options -Djavax.net.ssl.trustStore=cpnode.jks")
	}
	lines = append(lines, conf("", "org.apache.iceberg.spark.SparkCatalog"), conf(".type", "rest")+" "+conf(".uri", a.uri))
	switch {
	case a.hasToken:
		lines = append(lines, conf(".token", tokenPlaceholder))
	case a.user != "":
		lines = append(lines, conf(".credential", a.credential())+" "+conf(".oauth2-server-uri", a.tokenURI()))
	}
	return lines
}

func (a *catalogAccess) pyIceberg(table string) []string {
	properties := "uri=" + strconv.Quote(a.uri)
	switch {
	case a.hasToken:
		properties += ", token=" + strconv.Quote(tokenPlaceholder)
	case a.user != "":
		properties += ", credential=" + strconv.Quote(a.credential())
	}
	if a.caFile != "" {
		properties += fmt.Sprintf(`, ssl={"cabundle": %q}`, a.caFile)
	}
	return []string{fmt.Sprintf(`pyiceberg.catalog.load_catalog("cpnode", %s).load_table("%s.%s").scan(limit=10).to_arrow()`,
		properties, tables.Namespace, table)}
}

func (a *catalogAccess) credential() string { return a.user + ":" + passwordPlaceholder }

func (a *catalogAccess) tokenURI() string { return a.uri + "/v1/oauth/tokens" }

func sqlString(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:=@-]+$`)

func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
