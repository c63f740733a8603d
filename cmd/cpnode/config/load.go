package config

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	envPrefix = "CPNODE_"
	// FileFlag is the flag that names the file.
	FileFlag = "config"
	// FileEnv is the variable that names the file.
	FileEnv = envPrefix + "CONFIG"
	// EndpointsEnv belongs to the client verbs.
	EndpointsEnv = envPrefix + "ENDPOINTS"
)

// The variables that say whom the client verbs trust, and who gives them.
const (
	CAFileEnv       = envPrefix + "CA_FILE"
	CertFileEnv     = envPrefix + "CERT_FILE"
	KeyFileEnv      = envPrefix + "KEY_FILE"
	UserEnv         = envPrefix + "USER"
	PasswordFileEnv = envPrefix + "PASSWORD_FILE"
	TokenFileEnv    = envPrefix + "TOKEN_FILE"
	ProfileEnv      = envPrefix + "PROFILE"
)

// clientEnv may be set where a node is started too.
var clientEnv = []string{EndpointsEnv, CAFileEnv, CertFileEnv, KeyFileEnv, UserEnv, PasswordFileEnv, TokenFileEnv, ProfileEnv}

// foreign are variables that Kubernetes sets in every container beside a service that is called cpnode or cpnode-NAME.
var foreign = regexp.MustCompile(
	`^CPNODE(_[0-9A-Z_]+)?_(SERVICE_(HOST|PORT.*)|PORT_[0-9]+_(TCP|UDP|SCTP)(_[A-Z]+)?)$|^CPNODE_(SERVICE_|PORT)`)

// Loaded is a configuration, and where each of its values came from.
type Loaded struct {
	Config
	// Origins says for a key "default", or its file and line, variable or flag.
	Origins map[string]string
}

// AddFlags adds the flag of every key, and that of the file. base is what they
// say the defaults are.
func AddFlags(flags *pflag.FlagSet, base Config) { addFlags(flags, base, Keys) }

// AddObjectStoreFlags adds those of the object store, and that of the file, for what
// looks into the store beside a node.
func AddObjectStoreFlags(flags *pflag.FlagSet) { addFlags(flags, Default(), objectStoreKeys) }

func addFlags(flags *pflag.FlagSet, base Config, keys []Key) {
	for _, k := range keys {
		f := flags.VarPF(&flagValue{value: k.field(&base)}, k.Flag(), "", k.Meaning)
		if f.Value.Type() == "bool" {
			f.NoOptDefVal = "true"
		}
	}
	flags.String(FileFlag, "", "YAML configuration file")
}

// Load lays a file, the environment (in the form of os.Environ) and flags over
// base. Flags may be those of some keys only. It does not Validate.
func Load(base Config, flags *pflag.FlagSet, environ []string) (*Loaded, error) {
	l := &Loaded{Config: base, Origins: map[string]string{}}
	for _, k := range Keys {
		l.Origins[k.Name] = "default"
	}
	env, err := parseEnviron(environ)
	if err != nil {
		return nil, err
	}
	if path := filePath(flags, env); path != "" {
		if err := l.loadFile(path); err != nil {
			return nil, err
		}
	}
	for _, k := range Keys {
		if text, ok := env[k.Env()]; ok {
			if err := l.setFromEnv(k, text); err != nil {
				return nil, err
			}
		}
		if f := flags.Lookup(k.Flag()); f != nil && f.Changed {
			l.warnIfRepeated(k, f)
			if err := l.set(k, f.Value.String(), "--"+k.Flag()); err != nil {
				return nil, err
			}
		}
	}
	l.derive()
	l.placeAuditLog(environ)
	if err := l.readRack(); err != nil {
		return nil, err
	}
	if err := l.resolveObjectStore(); err != nil {
		return nil, err
	}
	return l, nil
}

// filePath is empty if there is no configuration file.
func filePath(flags *pflag.FlagSet, env map[string]string) string {
	if f := flags.Lookup(FileFlag); f.Changed {
		return f.Value.String()
	}
	return textfile.Path(env[FileEnv])
}

// derive changes the values that depend on another key, so that what is printed is what applies.
func (l *Loaded) derive() {
	if l.InlineBudgetUnlimited {
		l.liftBudget("inline.budget.bytes", &l.Node.Settings.InlineBudgetBytes, 0)
		l.liftBudget("produce.inline.budget.bytes", &l.Kafka.InlineBudgetBytes, gib)
	}
	if l.KafkaListeners != "" && l.Origins["kafka.listen.addr"] == "default" {
		l.KafkaAddr = "" // they replace the listener of cpnode dev
	}
	if l.MessageMaxBytes != 0 {
		l.Kafka.MaxMessageBytes, l.Origins["max.message.bytes"] = int(l.MessageMaxBytes), l.Origins["message.max.bytes"]
	}
	if l.Insecure {
		implied := map[string]*bool{"http.insecure": &l.HTTPInsecure, "kafka.insecure": &l.KafkaInsecure, "raft.insecure": &l.Node.Insecure}
		for name, insecure := range implied {
			if !*insecure {
				*insecure, l.Origins[name] = true, l.Origins["insecure"]
			}
		}
	}
}

func (l *Loaded) readRack() error {
	if l.RackFile == "" || l.Kafka.Rack != "" {
		return nil
	}
	content, err := os.ReadFile(l.RackFile)
	if err != nil {
		return fmt.Errorf("broker.rack.file: %w", err)
	}
	l.Kafka.Rack = textfile.Value(string(textfile.Decode(content)))
	l.Origins["broker.rack"] = l.RackFile
	return nil
}

func (l *Loaded) set(k Key, text, origin string) error {
	if err := k.field(&l.Config).Set(text); err != nil {
		return fmt.Errorf("%s: %s: %w", origin, k.Name, err)
	}
	l.Origins[k.Name] = origin
	if k.Name == prefixKey {
		l.ObjectStore.UntrimmedPrefix = ""
	}
	return nil
}

// loadFile takes every key of a file.
func (l *Loaded) loadFile(path string) error {
	path, err := atHome(path)
	if err != nil {
		return fmt.Errorf("config file: %w", err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("config file: %w", err)
	}
	settings, err := parseFile(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, s := range settings {
		text, err := besideFile(s.key, s.text, path)
		if err != nil {
			return fmt.Errorf("config file: %w", err)
		}
		if err := l.setFromFile(s.key, text, fmt.Sprintf("%s:%d", path, s.line)); err != nil {
			return err
		}
	}
	return nil
}

// parseEnviron is what of the environment begins with CPNODE_, of which nothing
// may be unknown: a misspelt limit would be no limit.
func parseEnviron(environ []string) (map[string]string, error) {
	var names []string
	for _, k := range Keys {
		names = append(names, k.Env())
	}
	env := map[string]string{}
	for _, item := range environ {
		name, text, _ := strings.Cut(item, "=")
		name = textfile.Value(name) // the first line of an .env file may begin with a byte-order mark
		switch {
		case slices.Contains(names, name) || name == FileEnv:
			env[name] = text
		case strings.HasPrefix(name, envPrefix) && !belongsToOthers(name, text):
			return nil, fmt.Errorf("%s: unknown key in the environment%s", name, spelling.Suggest(name, names))
		}
	}
	return env, nil
}

// belongsToOthers leaves CPNODE_HTTP_PORT=7480 to be refused: whoever wrote it expects it to do something.
func belongsToOthers(name, text string) bool {
	return slices.Contains(clientEnv, name) || foreign.MatchString(name) ||
		strings.HasSuffix(name, "_PORT") && strings.Contains(text, "://")
}

// liftBudget gives a budget its widest value, unless it was set.
func (l *Loaded) liftBudget(key string, budget *int64, widest int64) {
	if l.Origins[key] == "default" {
		*budget = widest
		l.Origins[key] = l.Origins["inline.budget.unlimited"]
	}
}
