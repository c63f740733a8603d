// Package profiles is `cpnode profile`, which keeps the addresses and logins of clusters under names.
package profiles

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/profile"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

// Command returns `cpnode profile`.
func Command() *cobra.Command {
	c := cli.Family("profile", "Save endpoints and credentials as named profiles",
		setCommand(), listCommand(), useCommand(), deleteCommand())
	c.SuggestFor = []string{"context", "profiles"}
	return c
}

// profileList is the output of every profile verb with -o json.
type profileList struct {
	File     string          `json:"file"`
	Current  string          `json:"current"`
	Profiles []listedProfile `json:"profiles"`
}

type listedProfile struct {
	Name string `json:"name"`
	profile.Profile
	Error string `json:"error,omitempty"` // why it cannot be used
}

func listProfiles(path string, f *profile.File) profileList {
	return profileList{path, f.Current, lists.Map(f.Names(), func(name string) listedProfile {
		listed := listedProfile{Name: name, Profile: f.Profiles[name]}
		if err := listed.Validate(); err != nil {
			listed.Error, listed.Endpoints = err.Error(), lists.Map(listed.Endpoints, safetext.WithoutCredentials)
		}
		return listed
	})}
}

func (l profileList) print(p *output.Printer) {
	for _, listed := range l.Profiles {
		login := "-"
		if listed.TokenFile+listed.CommandConfig+listed.CertFile+listed.User != "" {
			login = cmp.Or(listed.User, listed.TokenFile, listed.CommandConfig, listed.CertFile)
		}
		mark := ""
		if listed.Name == l.Current {
			mark = "*"
		}
		p.Row(mark, listed.Name, strings.Join(slices.Concat(listed.Endpoints, listed.BootstrapServer), ","), login, listed.Error)
	}
	p.TableOr(fmt.Sprintf("no profiles in %s; `%s profile set NAME --endpoints URL` adds one", l.File, cli.Program),
		"CURRENT", "NAME", "ADDRESSES", "LOGIN", "")
}

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "list",
		Short:   "List profiles",
		Long:    "Lists the profiles. -o json includes all settings, and the path of the profile file.",
		Example: "  cpnode profile list\n  cpnode profile list -o json",
	}
	format := output.AddFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		path, f, err := connection.ReadProfiles()
		if err != nil {
			return err
		}
		if f.Current != "" && f.Check(f.Current) != nil {
			output.Warn(cmd, "current: "+f.Check(f.Current).Error())
		}
		list := listProfiles(path, f)
		return format.Print(cmd, list, list.print)
	}
	return c
}

// changeProfiles completes a verb that changes the file. change returns what to tell a person.
func changeProfiles(c *cobra.Command, change func(f *profile.File, name string) (string, error)) *cobra.Command {
	format := output.AddFlag(c)
	c.ValidArgsFunction = connection.CompleteProfiles
	c.RunE = func(cmd *cobra.Command, args []string) error {
		path, err := profile.Path()
		if err != nil {
			return err
		}
		var done string
		f, err := profile.Update(path, func(f *profile.File) (err error) {
			if done, err = change(f, strings.Join(args, "")); err != nil {
				return cli.Usage(err)
			}
			return guard.InterruptedBeforeChange(cmd.Context()) // it may have waited for the file's lock
		})
		if err != nil {
			return err
		}
		return format.Print(cmd, listProfiles(path, f), func(p *output.Printer) { p.Line(done) })
	}
	return c
}

func setCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Create a profile, or change its settings",
		Long: `Saves the given flags under a name; an empty value removes a setting. Passwords and
tokens stay in their files. A command uses the profile given by --profile, then the
profile in ` + config.ProfileEnv + `, then the current profile (see cpnode profile use).

Other flags take precedence, and so does the environment unless --profile is given.
If a flag or variable specifies an address that is not in the profile, the whole
profile is ignored.`,
		Example: `  cpnode profile set prod --endpoints https://cp.example.com:7443 \
    --ca-file ca.pem --user ada --password-file ada.password
  cpnode profile set prod --user '' --password-file '' --token-file ada.token
  cpnode topic list --profile prod`,
	}
	var given profile.Profile
	c.Flags().StringSliceVar(&given.Endpoints, "endpoints", nil, "URLs of any nodes of the cluster")
	c.Flags().StringSliceVarP(&given.BootstrapServer, "bootstrap-server", "b", nil, "Kafka brokers; default: those that the nodes report")
	c.Flags().StringVarP(&given.User, "user", "u", "", "log in as this user")
	c.Flags().StringVar(&given.PasswordFile, "password-file", "", "file with the password of --user, instead of a prompt")
	c.Flags().StringVar(&given.TokenFile, "token-file", "", "log in with the token in this file")
	c.Flags().StringVar(&given.CAFile, "ca-file", "", "CA certificates to trust instead of the system trust store")
	c.Flags().StringVar(&given.CertFile, "cert-file", "", "client certificate")
	c.Flags().StringVar(&given.KeyFile, "key-file", "", "private key of --cert-file")
	c.Flags().StringVar(&given.CommandConfig, "command-config", "", "client.properties file with the TLS and SASL settings for Kafka")
	return changeProfiles(c, func(f *profile.File, name string) (string, error) {
		given.Trim()
		if err := locateFiles(&given); err != nil {
			return "", err
		}
		done := "profile " + name + " saved"
		if name != f.Current {
			done += fmt.Sprintf("; select it with --profile %s or `%s profile use %s`", name, cli.Program, name)
		}
		return done, f.Put(name, withChanged(f.Profiles[name], given, c.Flags()))
	})
}

// locateFiles does not quote a path that it cannot find, which may be the secret itself.
func locateFiles(p *profile.Profile) error {
	dir, err := os.Getwd()
	if err := cmp.Or(err, p.ResolvePaths(dir)); err != nil {
		return err
	}
	files := p.Files()
	for _, flag := range slices.Sorted(maps.Keys(files)) {
		if *files[flag] == "" {
			continue
		}
		info, err := os.Stat(*files[flag])
		if err != nil {
			return fmt.Errorf("--%s: %w", flag, errors.Unwrap(err))
		}
		if !info.Mode().IsRegular() {
			return fmt.Errorf("--%s: is not a regular file, so a later command could not read it", flag)
		}
	}
	return nil
}

func withChanged(p, given profile.Profile, flags *pflag.FlagSet) profile.Profile {
	if flags.Changed("endpoints") {
		p.Endpoints = given.Endpoints
	}
	if flags.Changed("bootstrap-server") {
		p.BootstrapServer = given.BootstrapServer
	}
	if flags.Changed("user") {
		p.User = given.User
	}
	for flag, path := range p.Files() {
		if flags.Changed(flag) {
			*path = *given.Files()[flag]
		}
	}
	return p
}

func useCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "use [NAME]",
		Short:   "Select the default profile",
		Example: "  cpnode profile use prod\n  cpnode profile use --none",
	}
	none := c.Flags().Bool("none", false, "select no profile, so that commands connect to cpnode dev")
	return changeProfiles(c, func(f *profile.File, name string) (string, error) {
		if *none == (name != "") {
			return "", errors.New("specify either NAME or --none")
		}
		for _, variable := range []string{config.ProfileEnv, config.EndpointsEnv} {
			if textfile.Getenv(variable) != "" {
				output.Warn(c, variable+" is set, and takes precedence")
			}
		}
		f.Current = name
		if *none {
			return "no profile is current", nil
		}
		_, err := f.Get(name)
		return "profile " + name + " is current", err
	})
}

func deleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "delete NAME",
		Aliases: []string{"remove"},
		Short:   "Delete a profile, but not the files that it refers to",
		Example: "  cpnode profile delete staging",
	}
	return changeProfiles(c, func(f *profile.File, name string) (string, error) {
		if err := f.Check(name); err != nil {
			return "", err
		}
		delete(f.Profiles, name)
		if f.Current != name {
			return "profile " + name + " deleted", nil
		}
		f.Current = ""
		return "profile " + name + " deleted; no profile is current", nil
	})
}
