package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/configeffect"
)

// inert says why a config of a diskless topic has no effect; empty if it has one, or asks for what happens anyway.
func inert(key, value string) string {
	switch {
	case slices.Contains(configeffect.Keys, key), key == "diskless.enable" && value == "true":
		return ""
	case key == "diskless.enable":
		return "every topic of cpnode's brokers is diskless"
	case key == "min.insync.replicas", key == "unclean.leader.election.enable", strings.HasSuffix(key, ".throttled.replicas"):
		return "partitions have no replicas; the object store keeps their records"
	case strings.HasPrefix(key, "remote."), strings.HasPrefix(key, "local."):
		return "cpnode's brokers keep all records in the object store"
	}
	return "it is stored only so that Kafka's tools find it"
}

func inertKeys(config map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(config)), func(key string) bool { return inert(key, config[key]) == "" })
}

// warnIfInert names the keys of a config, other than the unset ones, that have no effect.
func warnIfInert(cmd *cobra.Command, config map[string]string, unset ...string) {
	for _, key := range inertKeys(config) {
		if !slices.Contains(unset, key) {
			warn(cmd, fmt.Sprintf("%s=%s has no effect: %s", key, config[key], inert(key, config[key])))
		}
	}
}
