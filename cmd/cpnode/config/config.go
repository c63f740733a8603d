package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
)

// Config is the configuration of a cpnode process: that of its server, and what belongs to the process.
type Config struct {
	server.Config
	// Retention becomes Node.Settings.NewTopics.RetentionMs.
	Retention Retention
	// MessageMaxBytes replaces Kafka.MaxMessageBytes, unless it is 0.
	MessageMaxBytes int64
	// RackFile has Kafka.Rack, if that is empty.
	RackFile string
	// InlineBudgetUnlimited makes Load lift the budgets of producers that are held back.
	InlineBudgetUnlimited bool
	// AuditLogEnable makes Load choose an AuditLogFile, if that is empty.
	AuditLogEnable bool
	// RepairCopyURL and RepairCopyFile configure the store that `cpnode serve` opens as RepairCopy.
	RepairCopyURL, RepairCopyFile string
	// PprofAddr is where Go's profiles are served, empty for nowhere.
	PprofAddr string
	// LogLevel is the lowest level that is logged.
	LogLevel slog.Level
	// LogFormat is LogText or LogJSON.
	LogFormat string
	// InputWarnings name values that Load took literally, although they were probably meant otherwise.
	InputWarnings []string

	// withoutDisks marks the configuration of `cpnode broker`, which ignores the data directory.
	withoutDisks bool
}

// The log formats.
const (
	LogText = "text"
	LogJSON = "json"
)

// defaultDrainTime outlasts the 5 s between the heartbeats of an idle consumer, and ends before Docker's grace of 10 s.
const defaultDrainTime = 7 * time.Second

// Default returns the default of every key.
func Default() Config {
	c := Config{Config: server.DefaultConfig(), LogLevel: slog.LevelInfo, LogFormat: LogText}
	c.Kafka.DrainTime = defaultDrainTime
	return c
}

// Server returns the configuration to start the server with.
func (c *Config) Server() server.Config {
	s := c.Config
	s.Node.Settings.NewTopics.RetentionMs = c.Retention.millis()
	s.Kafka.MaxMessageBytes = cmp.Or(int(c.MessageMaxBytes), s.Kafka.MaxMessageBytes)
	return s
}

// Validate checks what no single key can check.
func (c *Config) Validate() error { return c.ValidateWith(c.Config.Validate) }

// ValidateWith is Validate for a process whose server is checked by validate.
func (c *Config) ValidateWith(validate func() error) error {
	if c.PprofAddr != "" && !hostport.Loopback(c.PprofAddr) {
		return fmt.Errorf("pprof.addr: %s is not a loopback address, and profiles expose memory contents; use 127.0.0.1 and a tunnel",
			c.PprofAddr)
	}
	if err := ops.CheckCompactionLags(c.Node.Settings.NewTopics.Config()); err != nil {
		return errors.New("log.cleaner.min.compaction.lag.ms: must not exceed log.cleaner.max.compaction.lag.ms")
	}
	err := validate()
	if err != nil && len(c.InputWarnings) > 0 {
		return fmt.Errorf("%w (%s)", err, strings.Join(c.InputWarnings, "; "))
	}
	return err
}

// ParsePeers parses id=host:port,...; an empty text is no peers.
func ParsePeers(text string) ([]raftnode.Peer, error) {
	var peers []raftnode.Peer
	for _, item := range split(text, ",") {
		id, addr, ok := strings.Cut(item, "=")
		if !ok || id == "" || addr == "" {
			return nil, fmt.Errorf("%q is not id=host:port", item)
		}
		peers = append(peers, raftnode.Peer{ID: id, Addr: addr})
	}
	return peers, nil
}
