// Package profile keeps the named profiles of the command line: where a cluster is, and how to log in to it.
//
// A [File] holds each [Profile] under its name. A profile stands for flags, and names its secrets by file only, so all
// of it may be printed.
package profile

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
)

// Profile has the values of the flags of the same names. An empty one is not set.
type Profile struct {
	Endpoints       []string `yaml:"endpoints,omitempty,flow" json:"endpoints,omitempty"`
	BootstrapServer []string `yaml:"bootstrap_server,omitempty,flow" json:"bootstrap_server,omitempty"`
	User            string   `yaml:"user,omitempty" json:"user,omitempty"`
	PasswordFile    string   `yaml:"password_file,omitempty" json:"password_file,omitempty"`
	TokenFile       string   `yaml:"token_file,omitempty" json:"token_file,omitempty"`
	CAFile          string   `yaml:"ca_file,omitempty" json:"ca_file,omitempty"`
	CertFile        string   `yaml:"cert_file,omitempty" json:"cert_file,omitempty"`
	KeyFile         string   `yaml:"key_file,omitempty" json:"key_file,omitempty"`
	CommandConfig   string   `yaml:"command_config,omitempty" json:"command_config,omitempty"`
}

// Files returns the fields that are paths, by the names of their flags.
func (p *Profile) Files() map[string]*string {
	return map[string]*string{
		"password-file": &p.PasswordFile, "token-file": &p.TokenFile, "ca-file": &p.CAFile,
		"cert-file": &p.CertFile, "key-file": &p.KeyFile, "command-config": &p.CommandConfig,
	}
}

// Flags returns what is set, by the names of the flags.
func (p *Profile) Flags() map[string]string {
	flags := map[string]string{}
	add := func(name, value string) {
		if value != "" {
			flags[name] = value
		}
	}
	add("endpoints", strings.Join(p.Endpoints, ","))
	add("bootstrap-server", strings.Join(p.BootstrapServer, ","))
	add("user", p.User)
	for name, path := range p.Files() {
		add(name, *path)
	}
	return flags
}

// Validate names the key that is wrong. It does not quote an endpoint, which may hold a password by mistake.
func (p *Profile) Validate() error {
	switch {
	case len(p.Endpoints)+len(p.BootstrapServer) == 0:
		return errors.New("needs endpoints or bootstrap_server")
	case p.User != "" && p.TokenFile != "":
		return errors.New("user, token_file: use only one of them")
	case p.User == "" && p.PasswordFile != "":
		return errors.New("password_file: requires user")
	case (p.CertFile == "") != (p.KeyFile == ""):
		return errors.New("cert_file, key_file: must be used together")
	}
	for i, endpoint := range p.Endpoints {
		u, err := url.Parse(endpoint)
		client := api.DefaultClientConfig(endpoint)
		if err != nil || u.User != nil || client.Validate() != nil {
			return fmt.Errorf("endpoints: item %d is not http://host:port or https://host:port, without credentials", i+1)
		}
	}
	for i, broker := range p.BootstrapServer {
		if _, ok := clientconfig.BrokerAddr(broker); !ok {
			return fmt.Errorf("bootstrap_server: item %d is not the host:port of a Kafka listener", i+1)
		}
	}
	return nil
}

// Covers reports whether the profile has all of these addresses, so that its credentials may go to them.
func (p *Profile) Covers(endpoints, brokers []string) bool {
	endpoint := func(text string) string { return strings.ToLower(strings.TrimSuffix(strings.TrimSpace(text), "/")) }
	broker := func(text string) string {
		addr, _ := clientconfig.BrokerAddr(text) // one that is invalid equals none of the profile
		return strings.ToLower(addr)
	}
	return subset(endpoints, p.Endpoints, endpoint) && subset(brokers, p.BootstrapServer, broker)
}

func subset(some, all []string, canonical func(string) string) bool {
	return !slices.ContainsFunc(some, func(a string) bool {
		return !slices.ContainsFunc(all, func(b string) bool { return resolved(canonical(a)) == resolved(canonical(b)) })
	})
}

var localhost = regexp.MustCompile(`^([a-z]+://)?localhost([:/]|$)`)

// resolved replaces localhost by its address. Other names are not resolved: behind a proxy, one address serves several clusters.
func resolved(address string) string { return localhost.ReplaceAllString(address, "${1}127.0.0.1${2}") }

// Trim removes the spaces around values, and splits the items of a list at commas, as the flags do.
func (p *Profile) Trim() {
	p.Endpoints, p.BootstrapServer, p.User = items(p.Endpoints), items(p.BootstrapServer), textfile.Value(p.User)
	for _, path := range p.Files() {
		*path = textfile.Path(*path)
	}
}

func items(list []string) (trimmed []string) {
	for item := range strings.SplitSeq(strings.Join(list, ","), ",") {
		item = textfile.Value(item)
		if item != "" {
			trimmed = append(trimmed, item)
		}
	}
	return trimmed
}

// ResolvePaths makes paths that begin with ~/ relative to the home directory, and other relative ones to dir.
func (p *Profile) ResolvePaths(dir string) error {
	for _, path := range p.Files() {
		switch rest, inHome := strings.CutPrefix(*path, "~/"); {
		case inHome:
			home, err := os.UserHomeDir()
			if err != nil {
				return fmt.Errorf("%s: %w", *path, err)
			}
			*path = filepath.Join(home, rest)
		case *path != "" && !filepath.IsAbs(*path):
			*path = filepath.Join(dir, *path)
		}
	}
	return nil
}
