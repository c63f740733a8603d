package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/asyncwriter"
	"github.com/cpnode/cpnode/raftnode/raftmetrics"
	"github.com/cpnode/cpnode/server"
)

// heapFloor is allocated and never touched. Go collects garbage when the heap has doubled, which a node's small one
// does many times a second under load. Unlike a higher GOGC, this does not multiply the large heap of a broker.
const heapFloor = 48 << 20

// serve runs a node until the command's context ends or the node stops by itself. readerGone is called when the
// reader of its output has exited.
func serve(cmd *cobra.Command, c config.Config, announce announcer, readerGone func()) (err error) {
	defer runtime.KeepAlive(make([]byte, heapFloor))
	log := sayThrough(cmd, linesMissing(c), readerGone)
	c.Logger, c.Version = newLogger(log, c), release()
	for _, warning := range c.InputWarnings {
		c.Logger.Warn(warning)
	}
	if c.Registry, err = newRegistry(log); err != nil {
		return err
	}
	stopProfiles, err := serveProfiles(c.PprofAddr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopProfiles()) }()
	node, err := server.Start(context.WithoutCancel(cmd.Context()), c.Server()) // an early signal is a clean stop too
	if err != nil {
		return err
	}
	notify(c.Logger, stateListening)
	announceReady := announce(cmd.OutOrStdout(), c, node)
	if node.WaitReady(cmd.Context()) == nil {
		announceReady()
		notify(c.Logger, stateServing)
	}
	select {
	case <-cmd.Context().Done():
		c.Logger.Info("stopping", "role", node.Node().Status().Role)
	case <-node.Done():
		err = node.Err()
	}
	notify(c.Logger, stateStopping)
	return errors.Join(err, node.Close())
}

// newRegistry has the metrics that exist once in a process: those of Go, the system, the log and hashicorp/raft.
func newRegistry(log *asyncwriter.Writer) (*prometheus.Registry, error) {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), countMissing(log))
	return r, raftmetrics.Register(r)
}

func newLogger(w io.Writer, c config.Config) *slog.Logger {
	options := &slog.HandlerOptions{Level: c.LogLevel}
	if c.LogFormat == config.LogJSON {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
