package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/safetext"
)

func configCommand() *cobra.Command {
	return family("config", "Show and validate the configuration, or import Kafka's",
		configPrintCommand(), configValidateCommand(), configExampleCommand(), configImportCommand(), configReferenceCommand())
}

// loadConfig is the configuration that a command was given, checked.
func loadConfig(cmd *cobra.Command, base config.Config, complete ...func(*config.Config)) (*config.Loaded, error) {
	l, err := config.Load(base, cmd.Flags(), os.Environ())
	if err == nil {
		l.WatchAccessKey(cmd.Flags(), os.Environ())
		for _, add := range complete {
			add(&l.Config)
		}
		err = l.Validate()
	}
	if err != nil {
		return nil, usageError{err}
	}
	return l, nil
}

// keyValue is one line of `cpnode config print`.
type keyValue struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Origin string `json:"origin"`
}

func configPrintCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "print",
		Short:   "Print every key with its value and source",
		Example: "  cpnode config print --config cpnode.yaml --node-id a",
	}
	config.AddFlags(c.Flags(), config.Default())
	output := addOutputFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
		if err != nil {
			return usageError{err}
		}
		printWarnings(cmd, l.InputWarnings)
		var values []keyValue
		for _, k := range config.Keys {
			values = append(values, keyValue{k.Name, safetext.WithoutCredentials(k.Value(&l.Config)), l.Origins[k.Name]})
		}
		return output.print(cmd, values, func(p *printer) {
			for _, v := range values {
				p.row(v.Key, v.Value, v.Origin)
			}
			p.table("KEY", "VALUE", "SOURCE")
		})
	}
	return c
}

func printWarnings(cmd *cobra.Command, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), printableLines(warning))
	}
}

func configValidateCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "validate",
		Short:   "Validate the configuration and the files it refers to, as serve would",
		Example: "  cpnode config validate --config cpnode.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := loadConfig(cmd, config.Default())
			if err != nil {
				return err
			}
			printWarnings(cmd, l.InputWarnings)
			if err := l.CheckFiles(cmd.Context()); err != nil {
				return usageError{err}
			}
			printWarnings(cmd, l.Warnings())
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "the configuration is valid")
			return err
		},
	}
	config.AddFlags(c.Flags(), config.Default())
	return c
}

func configExampleCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "example",
		Short:   "Print a configuration file with every key, its default and description",
		Example: "  cpnode config example > cpnode.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(cmd.OutOrStdout(), config.Example())
			return err
		},
	}
}

func configReferenceCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "reference",
		Short:  "Print docs/configuration.md",
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(cmd.OutOrStdout(), config.Reference())
			return err
		},
	}
}
