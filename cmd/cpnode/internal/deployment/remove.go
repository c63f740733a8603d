package deployment

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

// The lines that list the nodes. That of peers may go on in indented lines, as a YAML list does.
var (
	peersLine     = regexp.MustCompile(`(?m)^peers:.*(\n[ \t-].*)*`)
	endpointsLine = regexp.MustCompile(`(?m)^` + config.EndpointsEnv + `=.*`)
)

// Remove sets the folder of a host aside, and has the other folders list the nodes that remain. An empty node finds its cluster only
// through peers, and a broker only through its endpoints.
func Remove(dir, name string) (*Result, error) {
	t, err := readTopology(dir)
	if err != nil {
		return nil, err
	}
	name, err = parseName(name)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("%s has no host %s", dir, name)
	}
	removed := HostDir(dir, t.hosts[i])
	t.hosts = slices.Delete(t.hosts, i, i+1)
	if len(t.nodes()) == 0 {
		return nil, fmt.Errorf("%s is the last node", name)
	}
	files := tree{}
	for _, h := range t.hosts {
		if err := listNodes(files, dir, h, t); err != nil {
			return nil, err
		}
	}
	if err := files.replace(dir); err != nil {
		return nil, err
	}
	// The folder of a local host has its data directory, and that is not ours to delete. A hidden folder is no host.
	hidden := "." + filepath.Base(removed) + ".removed-" + time.Now().UTC().Format("20060102T150405")
	result := t.rewritten()
	result.Warnings = t.warnings()
	return result, os.Rename(removed, filepath.Join(filepath.Dir(removed), hidden))
}

// listNodes changes one line of a host's file, and so keeps what the operator has added.
func listNodes(files tree, dir string, h Host, t *topology) error {
	file, pattern, line := configFile, peersLine, "peers: "+t.peers()
	if h.Broker {
		file, pattern, line = brokerEnvFile, endpointsLine, config.EndpointsEnv+"="+strings.Join(t.endpoints(), ",")
	}
	name := filepath.Join(HostDir("", h), file)
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	if !pattern.Match(text) {
		return fmt.Errorf("%s has no line that lists the nodes: add `%s`", filepath.Join(dir, name), line)
	}
	files[name] = pattern.ReplaceAllLiteral(text, []byte(line))
	return nil
}
