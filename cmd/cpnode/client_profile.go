package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/profile"
	"github.com/cpnode/cpnode/internal/textfile"
)

// profileAnnotation is where a command notes the profile that it uses.
const profileAnnotation = "profile"

// profileFlag selects a profile. A broker has none: a service must not depend on what a person last selected.
type profileFlag struct {
	name    string
	pending bool // the command has the flag, and has not looked at it yet
}

func (p *profileFlag) add(c *cobra.Command) {
	p.pending = true
	c.Flags().StringVar(&p.name, "profile", textfile.Getenv(config.ProfileEnv),
		"take endpoints and credentials from this profile; '' for none; env "+config.ProfileEnv)
	completeFlagWith(c, "profile", completeProfiles)
}

// applyProfile sets the flags that the selected profile stands for, once. Other flags take precedence, and so does
// the environment unless --profile is given. If they name an address that the profile lacks, nothing of it is used.
func (f *clientFlags) applyProfile() error {
	if !f.profile.pending {
		return nil
	}
	f.profile.pending = false
	cmd := f.login.command
	name, p, err := f.selectedProfile(cmd.Flags())
	if err == nil {
		err = f.checkEmptySelector(cmd, name)
	}
	if err != nil || name == "" {
		return err
	}
	if cmd.Flags().Changed("profile") {
		f.dropEnvironment(cmd.Flags(), p)
	}
	endpoints, brokers := f.givenAddresses(cmd.Flags())
	if !p.Covers(endpoints, brokers) {
		return f.reportUnusedProfile(cmd)
	}
	if !cmd.Flags().Changed("command-config") { // which may name another cluster's brokers
		annotate(cmd, profileAnnotation, name)
	}
	values := p.Flags()
	dropOverridden(values, cmd.Flags(), len(endpoints)+len(brokers) > 0)
	if len(endpoints) == 0 {
		f.endpoints = p.Endpoints // never the default, which is no address of the profile
	}
	for flag, value := range values {
		if cmd.Flags().Lookup(flag) != nil {
			err = cmp.Or(err, cmd.Flags().Set(flag, value))
		}
	}
	return err
}

// dropEnvironment forgets what variables have set, where the profile has a value of its own. It always has the addresses.
func (f *clientFlags) dropEnvironment(flags *pflag.FlagSet, p profile.Profile) {
	dropIf := func(condition bool, name string, value *string) {
		if condition && !flags.Changed(name) {
			*value = ""
		}
	}
	if !flags.Changed("endpoints") {
		f.endpoints = nil
	}
	l := &f.login
	hasKafkaLogin := p.CommandConfig != "" && flags.Lookup("bootstrap-server") != nil
	hasLogin := p.User != "" || p.TokenFile != "" || hasKafkaLogin
	otherUser := l.user != "" && l.user != p.User
	dropIf(hasLogin && otherUser && !flags.Changed("user"), "password-file", &l.passwordFile) // it is that user's
	dropIf(hasLogin, "user", &l.user)
	dropIf(p.PasswordFile != "" && cmp.Or(l.user, p.User) == p.User, "password-file", &l.passwordFile)
	dropIf(hasLogin, "token-file", &l.tokenFile)
	dropIf(p.CAFile != "", "ca-file", &f.tls.ca)
	dropIf(p.CertFile != "" && !flags.Changed("key-file"), "cert-file", &f.tls.cert)
	dropIf(p.CertFile != "" && !flags.Changed("cert-file"), "key-file", &f.tls.key)
}

// reportUnusedProfile is for a profile that lacks a given address. Of two variables, neither is the stronger, so a
// destructive command does not choose.
func (f *clientFlags) reportUnusedProfile(cmd *cobra.Command) error {
	name := f.profile.name
	if name == "" { // the current profile is only a default
		return nil
	}
	if isDestructive(cmd) && !cmd.Flags().Changed("endpoints") && !cmd.Flags().Changed("bootstrap-server") {
		return usagef("%s names an address that profile %s of %s lacks: choose the cluster with --profile or --endpoints",
			config.EndpointsEnv, name, config.ProfileEnv)
	}
	warn(cmd, fmt.Sprintf("profile %s is not used: --endpoints, %s or --bootstrap-server names an address that it lacks",
		name, config.EndpointsEnv))
	return nil
}

// selectedProfile has no name if none is selected.
func (f *clientFlags) selectedProfile(flags *pflag.FlagSet) (name string, p profile.Profile, _ error) {
	name = f.profile.name
	switch {
	case f.login.dataDir != "" && name != "" && flags.Changed("profile"):
		return "", p, usagef("--data-dir, --profile: use only one of them")
	case f.login.dataDir != "" || name == "" && flags.Changed("profile"):
		return "", p, nil
	}
	path, err := profile.Path()
	if _, unreachable := os.Stat(path); name == "" && unreachable != nil { // also without a home, or with that of another user
		return "", p, nil //nolint:nilerr // nobody asked for a profile
	}
	if err != nil {
		return "", p, err
	}
	file, err := profile.Read(path)
	if err == nil && cmp.Or(name, file.Current) != "" {
		name = cmp.Or(name, file.Current)
		p, err = file.Get(name)
	}
	if err != nil {
		return "", p, usagef("%w; `%s profile list` lists the profiles, and --profile '' uses none", err, program)
	}
	return name, p, nil
}

// givenAddresses are those of flags and the environment.
func (f *clientFlags) givenAddresses(flags *pflag.FlagSet) (endpoints, brokers []string) {
	if flags.Changed("endpoints") || textfile.Getenv(config.EndpointsEnv) != "" {
		endpoints = f.endpoints
	}
	brokers, _ = flags.GetStringSlice("bootstrap-server") // only the verbs that speak Kafka's protocol have it
	return endpoints, brokers
}

// dropOverridden removes a profile's values that flags or the environment replace. It never mixes two logins: a
// password goes only with its user, and a key only with its certificate.
func dropOverridden(values map[string]string, flags *pflag.FlagSet, hasAddresses bool) {
	given := func(name string) bool {
		f := flags.Lookup(name)
		return f != nil && (f.Changed || f.Value.String() != "")
	}
	dropIf := func(condition bool, names ...string) {
		for _, name := range names {
			if condition {
				delete(values, name)
			}
		}
	}
	otherUser := given("user") && flags.Lookup("user").Value.String() != values["user"]
	dropIf(otherUser || given("token-file"), "user", "password-file", "token-file", "command-config")
	dropIf(given("cert-file") || given("key-file"), "cert-file", "key-file")
	// As flags, the addresses would override the bootstrap.servers of a given properties file.
	dropIf(hasAddresses || given("command-config"), "endpoints", "bootstrap-server")
	for _, name := range []string{"user", "password-file", "ca-file", "command-config"} {
		dropIf(given(name), name)
	}
}

// profileOf is the name of the profile that a command uses; empty for none.
func profileOf(cmd *cobra.Command) string { return cmd.Annotations[profileAnnotation] }
