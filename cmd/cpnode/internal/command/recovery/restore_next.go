package recovery

import (
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/raftnode"
)

const objectStorePrefix = "object.store."

// ServeLine starts the restored node. A file that configures more than the object store is passed on, with its listeners and
// TLS, and the flags override only what the restore has changed. A drill must not advertise the addresses of the cluster that
// still runs, so it gets the object store alone, and omitted says so.
func ServeLine(flags *pflag.FlagSet, dir string, self raftnode.Peer, drill bool) (line string, omitted bool) {
	words := []string{cli.Program, "serve", "--node-id", self.ID, "--data-dir", cli.ShellWord(dir)}
	l, err := config.Load(config.Default(), flags, os.Environ())
	if err != nil { // the check of the objects has reported it
		l = &config.Loaded{Config: config.Default()}
	}
	file := configFile(flags)
	whole := file != "" && slices.ContainsFunc(config.Keys, func(k config.Key) bool {
		return !strings.HasPrefix(k.Name, objectStorePrefix) && isFrom(l.Origins[k.Name], file)
	})
	if whole && !drill {
		words = slices.Concat(words, []string{"--config", cli.ShellWord(file)}, raftWords(l, self), objectStoreWords(l, file))
		return strings.Join(words, " "), false
	}
	words = append(words, "--raft-addr", cli.ShellWord(self.Addr))
	if !hostport.Loopback(self.Addr) {
		words = append(words, "--raft.secret.file", "SECRET")
	}
	return strings.Join(append(words, objectStoreWords(l, "")...), " "), whole
}

// warnOfDefaultAddress warns if --raft-advertise was forgotten for a node whose configuration has another address.
func warnOfDefaultAddress(cmd *cobra.Command, self raftnode.Peer, drill bool) {
	l, err := config.Load(config.Default(), cmd.Flags(), os.Environ())
	if err != nil || drill || cmd.Flags().Changed("raft-advertise") {
		return
	}
	if configured := l.Node.RaftAdvertise; configured != "" && configured != self.Addr {
		output.Warn(cmd,
			"the node has the default raft address "+self.Addr+", which other machines cannot reach, and its configuration "+
				"has "+configured+": start it with that raft.advertise before other nodes join")
	}
}

func configFile(flags *pflag.FlagSet) string {
	if f := flags.Lookup(config.FileFlag); f.Changed {
		return f.Value.String()
	}
	return textfile.Path(os.Getenv(config.FileEnv))
}

// isFrom reports whether the origin of a key is a line of the file, whose name may begin with ~.
func isFrom(origin, file string) bool {
	return file != "" && strings.Contains(origin, strings.TrimPrefix(file, "~")+":")
}

// raftWords override the configured raft addresses where they are not those of the restored node.
func raftWords(l *config.Loaded, self raftnode.Peer) (words []string) {
	node := &l.Node
	listen := node.RaftAddr
	_, configuredPort, _ := net.SplitHostPort(listen)
	_, port, _ := net.SplitHostPort(self.Addr)
	if configuredPort != port || l.Origins["raft.addr"] == "default" || node.NodeID != self.ID && !hostport.Wildcard(listen) {
		listen = self.Addr
		words = append(words, "--raft-addr", cli.ShellWord(listen))
	}
	if node.RaftAdvertise != self.Addr && (node.RaftAdvertise != "" || listen != self.Addr) {
		words = append(words, "--raft-advertise", cli.ShellWord(self.Addr))
	}
	if len(node.Peers) > 0 && !slices.Contains(node.Peers, self) {
		words = append(words, "--peers", cli.ShellWord(self.ID+"="+self.Addr))
	}
	if !hostport.Loopback(listen) && node.RaftSecretFile == "" && node.RaftTLS.CertFile == "" && !node.Insecure {
		words = append(words, "--raft.secret.file", "SECRET")
	}
	return words
}

// objectStoreWords are the flags for the object.store.* keys and table.store.url where they are set, except those that the URL
// implies, and those from the file that is passed on.
func objectStoreWords(l *config.Loaded, passedOn string) (words []string) {
	const urlKey = objectStorePrefix + "url"
	for _, k := range slices.SortedFunc(slices.Values(config.Keys), func(a, b config.Key) int { return strings.Compare(a.Name, b.Name) }) {
		origin := l.Origins[k.Name]
		implied := k.Name != urlKey && origin == l.Origins[urlKey]
		namesStore := strings.HasPrefix(k.Name, objectStorePrefix) || k.Name == "table.store.url"
		if namesStore && origin != "" && origin != "default" && !implied && !isFrom(origin, passedOn) {
			words = append(words, "--"+k.Flag(), cli.ShellWord(k.Value(&l.Config)))
		}
	}
	return words
}
