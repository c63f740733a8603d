package deployment

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/base/properties"
)

// The keys by which a folder tells which host it belongs to.
const (
	nodeIDKey    = "node.id"
	advertiseKey = "https.advertise"
	zoneKey      = "broker.rack"
	subnetsKey   = "client.subnet.zone.map"
)

// Setting is a key of cpnode.yaml. Its value is anything that YAML can encode.
type Setting struct {
	Key   string
	Value any
}

// text is the value as a flag would have it.
func (s Setting) text() string {
	switch value := s.Value.(type) {
	case []any:
		return strings.Join(each(value, func(item any) string { return Setting{Value: item}.text() }), ",")
	case map[string]any:
		var pairs []string
		for name, item := range value {
			pairs = append(pairs, fmt.Sprint(name, "=", item))
		}
		slices.Sort(pairs)
		return strings.Join(pairs, ",")
	case *yaml.Node:
		if value.Kind == yaml.ScalarNode {
			return value.Value
		}
		var decoded any
		_ = value.Decode(&decoded) // what cannot be decoded is no valid value either
		return Setting{Value: decoded}.text()
	}
	return fmt.Sprint(s.Value)
}

// strictTLS leaves out the cipher suites with CBC, which no client of the last ten years needs.
var strictTLS = []Setting{
	{"ssl.enabled.protocols", "TLSv1.2,TLSv1.3"},
	{"ssl.cipher.suites", []any{
		"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
		"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
		"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
		"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	}},
}

// inFolder names a file beside cpnode.yaml, wherever the folder is put.
func inFolder(name string) string { return "${config.dir}/" + name }

const auditLogFileKey = "audit.log.file"

// auditLogOn is among the shared settings, so that a host that is added later follows the first node. It names no file, because
// only the host knows where it may write, and because a script that appends auditLogFileKey must not set that twice.
var auditLogOn = Setting{"audit.log.enable", true}

type section struct {
	comment  string
	settings []Setting
}

func configText(h Host, own []section, shared []Setting) ([]byte, error) {
	var text bytes.Buffer
	fmt.Fprintf(&text, "# The configuration of %s. Changes require a restart. ${config.dir} is the directory of this file.\n", h.Name)
	for _, s := range append(own, section{"The remaining settings are the same on all hosts.", shared}) {
		fmt.Fprintf(&text, "\n# %s\n", s.comment)
		for _, setting := range s.settings {
			line, err := yaml.Marshal(map[string]any{setting.Key: setting.Value})
			if err != nil {
				return nil, fmt.Errorf("%s: %w", setting.Key, err)
			}
			text.Write(line)
		}
	}
	return text.Bytes(), nil
}

// ownSections are the settings that follow from the host and the topology.
func ownSections(h Host, t *topology, hasBrokersDir bool) []section {
	listeners := section{"Clients use TLS. Plaintext HTTP stays on loopback.", []Setting{
		{kafkaListener.listenKey, h.listenAddr(kafkaListener)},
		{kafkaListener.advertiseKey, h.advertised(kafkaListener)},
		{httpsListener.listenKey, h.listenAddr(httpsListener)},
		{httpsListener.advertiseKey, h.advertised(httpsListener)},
		{"tls.cert.file", inFolder(certFile)},
		{"tls.key.file", inFolder(keyFile)},
	}}
	dataDir := "/var/lib/cpnode"
	if h.Local() {
		listeners.settings = append(listeners.settings, Setting{httpListener.listenKey, h.listenAddr(httpListener)})
		dataDir = inFolder("data")
	} else if port := h.listenPort(httpListener); port != httpListener.defaultPort {
		listeners.settings = append(listeners.settings, Setting{httpListener.listenKey, "127.0.0.1:" + port})
	}
	zones := section{"A client in one of these subnets uses only the brokers in its zone, which avoids cross-zone traffic charges.",
		[]Setting{{zoneKey, h.Zone}, {subnetsKey, t.subnetMap()}}}
	if h.Broker {
		return []section{listeners, zones}
	}
	identity := section{"The ID is permanent.", []Setting{{nodeIDKey, h.ID()}, {"data.dir", dataDir}}}
	raft := section{"The nodes authenticate each other with certificates.", []Setting{
		{"peers", t.peers()},
		{raftListener.listenKey, h.listenAddr(raftListener)},
		{raftListener.advertiseKey, h.advertised(raftListener)},
		{"raft.tls.cert.file", inFolder(certFile)},
		{"raft.tls.key.file", inFolder(keyFile)},
		{"raft.tls.ca.file", inFolder(caFile)},
		{"raft.tls.names", nodeName},
	}}
	access := section{"Every client must authenticate. Each file in that directory contains the password of an administrator.", []Setting{
		{"access.initially.on", true},
		{"admin.passwords.dir", inFolder(adminsDir)},
	}}
	sections := []section{identity, raft, listeners, zones, access}
	if hasBrokersDir {
		sections = append(sections, section{"Stateless brokers authenticate as these users, which are not administrators.",
			[]Setting{{"broker.passwords.dir", inFolder(brokersDir)}}})
	}
	return sections
}

// isOwn reports whether ownSections writes a key for any kind of host.
func isOwn(s Setting) bool {
	localNode := Host{Name: "127.0.0.1"}
	return slices.ContainsFunc(ownSections(localNode, &topology{}, true), func(own section) bool {
		return slices.ContainsFunc(own.settings, func(other Setting) bool { return other.Key == s.Key })
	})
}

// brokerEnv has what `cpnode broker` takes only from flags and the environment. Its paths are relative to the folder.
func brokerEnv(t *topology) []byte {
	var text []byte
	for _, variable := range [][2]string{
		{config.FileEnv, configFile},
		{config.EndpointsEnv, strings.Join(t.endpoints(), ",")},
		{config.CAFileEnv, caFile},
		{config.UserEnv, brokerUser},
		{config.PasswordFileEnv, brokerPasswordFile},
	} {
		text = fmt.Appendf(text, "%s=%s\n", variable[0], variable[1])
	}
	return text
}

func readSettings(folder string) (settings []Setting, _ error) {
	path := filepath.Join(folder, configFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s: must be lines of `key: value`", path)
	}
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		settings = append(settings, Setting{pair[0].Value, pair[1]})
	}
	return settings, nil
}

// readTopology finds at least one node.
func readTopology(dir string) (*topology, error) {
	entries, err := os.ReadDir(filepath.Join(dir, hostsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	t := &topology{}
	for _, entry := range entries {
		if !entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		if err := t.readHost(filepath.Join(dir, hostsDir, entry.Name())); err != nil {
			return nil, err
		}
	}
	if len(t.nodes()) == 0 {
		return nil, fmt.Errorf("%s has no node in %s/: specify the directory that cpnode init wrote", dir, hostsDir)
	}
	return t, nil
}

func (t *topology) readHost(folder string) error {
	settings, err := readSettings(folder)
	if err != nil {
		return err
	}
	values := map[string]string{}
	for _, s := range settings {
		values[s.Key] = s.text()
	}
	path := filepath.Join(folder, configFile)
	name, _, _ := net.SplitHostPort(values[advertiseKey]) // an error leaves the name empty
	h := Host{Name: name, Zone: values[zoneKey], Broker: values[nodeIDKey] == ""}
	if h.ID() != filepath.Base(folder) {
		return fmt.Errorf("%s: %s must name the host %s, as its directory does", path, advertiseKey, filepath.Base(folder))
	}
	h.ports = portsOf(values)
	h.mechanisms = properties.List(strings.ToUpper(values[mechanismsKey]))
	t.hosts = append(t.hosts, h)
	for _, item := range strings.FieldsFunc(values[subnetsKey], func(r rune) bool { return r == ',' }) {
		text, zone, _ := strings.Cut(item, "=")
		subnet, err := parseSubnet(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("%s: %s: %q is not SUBNET=ZONE", path, subnetsKey, item)
		}
		t.addSubnet(zoneSubnet{subnet, strings.TrimSpace(zone)})
	}
	return nil
}
