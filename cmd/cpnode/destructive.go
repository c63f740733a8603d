package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/internal/textfile"
)

// destructiveCommands delete, overwrite or take over. They reject a command line whose scope is in doubt, where other
// commands warn.
var destructiveCommands = []string{
	"access off", "access on", "acl delete", "apply", "archive abandon", "archive claim", "backup", "check", "cluster remove",
	"cluster upgrade", "files release", "group delete", "group reset", "migrate finish", "migrate revert", "migrate revert-group",
	"migrate switch", "profile delete", "profile set", "purge run", "quota delete", "quota set", "recover", "restore",
	"schema delete", "switch override", "table drop", "token revoke", "topic alter", "topic compact", "topic delete",
	"topic delete-records", "txn abort", "user delete", "user password", "user role",
}

// addressFlags say which cluster a command acts on.
var addressFlags = []string{"endpoints", "bootstrap-server", "data-dir", "command-config", "registry"}

// verbOf is a command's path without the program.
func verbOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "cpnode ") }

// isDestructive reports whether a command destroys something with the flags that it was given.
func isDestructive(cmd *cobra.Command) bool {
	isSet := func(name string) bool {
		f := cmd.Flags().Lookup(name)
		return f != nil && f.Value.String() == "true"
	}
	verb := verbOf(cmd)
	if isSet("dry-run") || verb == "check" && !isSet("delete") {
		return false
	}
	return slices.Contains(destructiveCommands, verb)
}

// checkCommandLine runs before every command. line is the whole command line, and args are the command's arguments.
func checkCommandLine(cmd *cobra.Command, line, args []string) error {
	if cmd.DisableFlagParsing { // a shell asks for completions
		return nil
	}
	warnOfOctalNumbers(cmd, line)
	if err := checkRepeatedFlags(cmd, line); err != nil || !isDestructive(cmd) {
		return err
	}
	if slices.Contains(args, "") {
		return usagef("an argument is empty: %s", cmd.UseLine())
	}
	if err := checkEmptyAddress(cmd); err != nil {
		return err
	}
	return interruptedBeforeChange(cmd.Context())
}

// checkEmptyAddress keeps an unset variable of a script from selecting the cluster of the environment or of the
// current profile.
func checkEmptyAddress(cmd *cobra.Command) error {
	flags := cmd.Flags()
	if flags.Lookup("profile") == nil { // it calls no cluster
		return nil
	}
	if namesCluster(flags) {
		return nil
	}
	for _, name := range []string{"endpoints", "bootstrap-server", "data-dir"} {
		if flags.Changed(name) {
			return usagef("--%s: is empty; name the cluster, or leave the flag out to use the default one", name)
		}
	}
	return nil
}

// namesCluster reports whether a flag says which cluster a command acts on.
func namesCluster(flags *pflag.FlagSet) bool {
	hasValue := func(name string) bool { return flags.Changed(name) && !isEmpty(flags.Lookup(name)) }
	return hasValue("profile") || slices.ContainsFunc(addressFlags, hasValue)
}

// checkEmptySelector is checkEmptyAddress for the environment and --profile. There an empty value also means "none", so
// it is rejected only where it falls through to the current profile, which no line of the script names.
func (f *clientFlags) checkEmptySelector(cmd *cobra.Command, profile string) error {
	if !isDestructive(cmd) || namesCluster(cmd.Flags()) {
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
		endpoints := strings.Join(nameEach(f.endpoints, safetext.WithoutCredentials), ",")
		warn(cmd, fmt.Sprintf("%s is empty, so this acts on the cluster at %s", empty, endpoints))
	case f.profile.name == "":
		return usagef("%s is empty, which would select the current profile %s; give it a value, unset it, or use --profile", empty, profile)
	default:
		warn(cmd, fmt.Sprintf("%s is empty, so this acts on the cluster of profile %s", empty, profile))
	}
	return nil
}

func isEmptyVariable(name string) bool {
	_, isSet := os.LookupEnv(name)
	return isSet && textfile.Getenv(name) == ""
}

func isEmpty(f *pflag.Flag) bool {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return len(list.GetSlice()) == 0
	}
	return f.Value.String() == ""
}
