package connection

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/profile"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

// profileFlag selects a profile. A broker has none: a service must not depend on what a person last selected.
type profileFlag struct {
	name    string
	pending bool // the command has the flag, and has not looked at it yet
}

func (p *profileFlag) add(c *cobra.Command) {
	p.pending = true
	c.Flags().StringVar(&p.name, "profile", textfile.Getenv(config.ProfileEnv),
		"use the endpoints and credentials from this profile; '' for none; env "+config.ProfileEnv)
	cli.CompleteFlagWith(c, "profile", CompleteProfiles)
}

// ApplyProfile sets the flags that the selected profile stands for, once. Other flags take precedence, and so does
// the environment unless --profile is given. If they name an address that the profile lacks, nothing of it is used.
func (f *Flags) ApplyProfile() error {
	if !f.profile.pending {
		return nil
	}
	f.profile.pending = false
	cmd := f.Login.command
	name, p, err := f.selectedProfile(cmd.Flags())
	if err == nil {
		err = f.checkEmptySelector(cmd, name)
	}
	if err != nil || name == "" {
		return err
	}
	ofEnvironment := f.logins()
	if cmd.Flags().Changed("profile") {
		f.dropEnvironment(cmd.Flags(), p)
	}
	endpoints, brokers := f.givenAddresses(cmd.Flags())
	if !p.Covers(endpoints, brokers) {
		return f.reportUnusedProfile(cmd)
	}
	if !cmd.Flags().Changed("command-config") { // which may name another cluster's brokers
		cli.Annotate(cmd, guard.ProfileAnnotation, name)
	}
	values := p.Flags()
	dropOverridden(values, cmd.Flags(), len(endpoints)+len(brokers) > 0)
	if len(endpoints) == 0 {
		f.Endpoints = p.Endpoints // never the default, which is no address of the profile
	}
	for flag, value := range values {
		if cmd.Flags().Lookup(flag) != nil {
			err = cmp.Or(err, cmd.Flags().Set(flag, value))
		}
	}
	f.reportDroppedLogin(cmd, name, ofEnvironment)
	return err
}

// logins has the values that say who calls, by the variables that can set them.
func (f *Flags) logins() map[string]string {
	return map[string]string{config.UserEnv: f.Login.User, config.TokenFileEnv: f.Login.TokenFile, config.CertFileEnv: f.TLS.Cert}
}

// reportDroppedLogin says whose login a profile has put in place of the environment's, since it may have more permissions.
func (f *Flags) reportDroppedLogin(cmd *cobra.Command, profile string, before map[string]string) {
	if cmd.Flags().Changed("user") && f.Login.User == before[config.UserEnv] {
		return // the flag has chosen the login
	}
	if cmd.Flags().Changed("token-file") && f.Login.TokenFile == before[config.TokenFileEnv] {
		return
	}
	after := f.logins()
	maps.DeleteFunc(before, func(variable, value string) bool { return value == "" || value == after[variable] })
	if len(before) == 0 {
		return
	}
	login := f.describeLogin(cmd.Flags())
	guard.NameLogin(cmd, login)
	output.Warn(cmd, fmt.Sprintf("--profile %s overrides %s, so this runs with %s; to keep your own credentials, pass them as flags",
		profile, strings.Join(slices.Sorted(maps.Keys(before)), " and "), login))
}

func (f *Flags) describeLogin(flags *pflag.FlagSet) string {
	properties, _ := flags.GetString("command-config") // not every command has it
	switch {
	case properties != "" && flags.Lookup("bootstrap-server") != nil:
		return "the login in " + properties
	case f.Login.TokenFile != "" && !flags.Changed("user"):
		return "the token in " + f.Login.TokenFile
	case f.Login.User != "":
		return "the login of user " + f.Login.User
	}
	return "the certificate in " + f.TLS.Cert
}

// dropEnvironment forgets what variables have set, where the profile has a value of its own. It always has the addresses.
func (f *Flags) dropEnvironment(flags *pflag.FlagSet, p profile.Profile) {
	dropIf := func(condition bool, name string, value *string) {
		if condition && !flags.Changed(name) {
			*value = ""
		}
	}
	if !flags.Changed("endpoints") {
		f.Endpoints = nil
	}
	l := &f.Login
	hasKafkaLogin := p.CommandConfig != "" && flags.Lookup("bootstrap-server") != nil
	hasLogin := p.User != "" || p.TokenFile != "" || hasKafkaLogin
	otherUser := l.User != "" && l.User != p.User
	dropIf(hasLogin && otherUser && !flags.Changed("user"), "password-file", &l.passwordFile) // it is that user's
	dropIf(hasLogin, "user", &l.User)
	dropIf(p.PasswordFile != "" && cmp.Or(l.User, p.User) == p.User, "password-file", &l.passwordFile)
	dropIf(hasLogin, "token-file", &l.TokenFile)
	dropIf(p.CAFile != "", "ca-file", &f.TLS.CA)
	dropIf(p.CertFile != "" && !flags.Changed("key-file"), "cert-file", &f.TLS.Cert)
	dropIf(p.CertFile != "" && !flags.Changed("cert-file"), "key-file", &f.TLS.key)
}

// reportUnusedProfile is for a profile that lacks a given address. Of two variables, neither is the stronger, so a
// destructive command does not choose.
func (f *Flags) reportUnusedProfile(cmd *cobra.Command) error {
	name := f.profile.name
	if name == "" { // the current profile is only a default
		return nil
	}
	if guard.IsDestructive(cmd) && !cmd.Flags().Changed("endpoints") && !cmd.Flags().Changed("bootstrap-server") {
		return cli.Usagef("%s specifies an address that is not in profile %s of %s: choose the cluster with --profile or --endpoints",
			config.EndpointsEnv, name, config.ProfileEnv)
	}
	output.Warn(cmd, fmt.Sprintf("profile %s is not used: --endpoints, %s or --bootstrap-server "+
		"specifies an address that is not in the profile",
		name, config.EndpointsEnv))
	return nil
}

// selectedProfile has no name if none is selected.
func (f *Flags) selectedProfile(flags *pflag.FlagSet) (name string, p profile.Profile, _ error) {
	name = f.profile.name
	switch {
	case f.Login.DataDir != "" && name != "" && flags.Changed("profile"):
		return "", p, cli.Usagef("--data-dir, --profile: use only one of them")
	case f.Login.DataDir != "" || name == "" && flags.Changed("profile"):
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
		return "", p, cli.Usagef("%w; `%s profile list` lists the profiles, and --profile '' uses none", err, cli.Program)
	}
	return name, p, nil
}

// givenAddresses are those of flags and the environment.
func (f *Flags) givenAddresses(flags *pflag.FlagSet) (endpoints, brokers []string) {
	if flags.Changed("endpoints") || textfile.Getenv(config.EndpointsEnv) != "" {
		endpoints = f.Endpoints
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

// ReadProfiles reads the user's file of profiles.
func ReadProfiles() (path string, f *profile.File, err error) {
	if path, err = profile.Path(); err == nil {
		f, err = profile.Read(path)
	}
	return path, f, err
}

// CompleteProfiles offers the names of the profiles to a shell.
func CompleteProfiles(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	_, f, err := ReadProfiles()
	if err != nil { // the command itself will say why
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return completion.Offerable(f.Names(), prefix), cobra.ShellCompDirectiveNoFileComp
}

// checkEmptySelector is checkEmptyAddress for the environment and --profile. There an empty value also means "none", so
// it is rejected only where it falls through to the current profile, which no line of the script names.
func (f *Flags) checkEmptySelector(cmd *cobra.Command, profile string) error {
	if !guard.IsDestructive(cmd) || guard.NamesCluster(cmd.Flags()) {
		return nil
	}
	hasEndpoints := textfile.Getenv(config.EndpointsEnv) != ""
	var empty string
	switch {
	case cmd.Flags().Changed("profile"):
		empty = "--profile"
	case isEmptyVariable(config.EndpointsEnv):
		empty = config.EndpointsEnv
	case isEmptyVariable(config.ProfileEnv) && !hasEndpoints:
		empty = config.ProfileEnv
	default:
		return nil
	}
	switch {
	case profile == "":
		endpoints := strings.Join(lists.Map(f.Endpoints, safetext.WithoutCredentials), ",")
		output.Warn(cmd, fmt.Sprintf("%s is empty, so this acts on the cluster at %s", empty, endpoints))
	case f.profile.name == "":
		return cli.Usagef("%s is empty, which would select the current profile %s; give it a value, unset it, or use --profile",
			empty, profile)
	default:
		output.Warn(cmd, fmt.Sprintf("%s is empty, so this acts on the cluster of profile %s", empty, profile))
	}
	return nil
}

func isEmptyVariable(name string) bool {
	_, isSet := os.LookupEnv(name)
	return isSet && textfile.Getenv(name) == ""
}
