package kafka

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server/localcluster"
)

//go:embed sink
var sinkSources embed.FS

// sinkConnectVersion is the newest release of Kafka Connect on which Iceberg's sink starts. The sink of Iceberg 1.12 uses the class
// AppInfoParser, which Kafka 4.4 has moved to another package.
const sinkConnectVersion = "4.3.2"

// connectWorker is a standalone worker of Kafka Connect that has Iceberg's sink, and reads orders.
type connectWorker struct {
	url  string // of its REST API
	stop func()
}

// startConnect adds the worker to the processes whose CPU time is measured. The returned context ends if the worker exits.
func (p *peer) startConnect(ctx context.Context) (context.Context, *connectWorker, error) {
	classPath, err := p.buildSink(ctx)
	if err != nil {
		return nil, nil, err
	}
	addr, err := loopback.FreeAddr()
	if err != nil {
		return nil, nil, err
	}
	w := &connectWorker{url: "http://" + addr}
	config := filepath.Join(p.dir, "worker.properties")
	if err := os.WriteFile(config, p.workerConfig(w.url), 0o600); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	cmd := exec.CommandContext(ctx, "java", "-Xms2g", "-Xmx2g", "-XX:+UseParallelGC", "-cp", classPath,
		"org.apache.kafka.connect.cli.ConnectStandalone", config)
	cmd.Stdout = os.Stderr
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = localcluster.DiesWithUs()
	if err := cmd.Start(); err != nil {
		cancel(nil)
		return nil, nil, err
	}
	var running sync.WaitGroup
	running.Go(func() { cancel(errors.Join(errors.New("the worker of Kafka Connect has exited"), cmd.Wait())) })
	w.stop = func() {
		cancel(nil)
		running.Wait()
	}
	p.pids = append(slices.Clone(p.pids), cmd.Process.Pid)
	err = localcluster.Within(ctx, 3*time.Minute, "Kafka Connect to start", func() (bool, error) {
		return w.call(ctx, http.MethodGet, "/health", nil) == nil, nil
	})
	if err != nil {
		w.stop()
	}
	return ctx, w, err
}

func (p *peer) workerConfig(url string) []byte {
	return []byte(formatProperties(map[string]string{
		"bootstrap.servers":            strings.Join(p.addrs, ","),
		"listeners":                    url,
		"key.converter":                "org.apache.kafka.connect.converters.ByteArrayConverter",
		"value.converter":              "OrderConverter",
		"value.converter.schema":       strings.Join(strings.Fields(orderSchema), ""),
		"offset.storage.file.filename": filepath.Join(p.dir, "connect.offsets"),
		"offset.flush.interval.ms":     "500", // a task without records takes part in the sink's commits only this often
		"plugin.discovery":             "service_load",
	}, "\n"))
}

// formatProperties returns KEY=VALUE for each property, in order of key.
func formatProperties(properties map[string]string, separator string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		pairs = append(pairs, key+"="+properties[key])
	}
	return strings.Join(pairs, separator)
}

// buildSink has Maven fetch the sink's jars, compiles the converter, and returns the worker's class path.
func (p *peer) buildSink(ctx context.Context) (classPath string, _ error) {
	kafka, err := p.run.script(ctx, []string{"KAFKA_VERSION=" + sinkConnectVersion}, "classpath")
	if err != nil {
		return "", err
	}
	if err := os.CopyFS(p.dir, sinkSources); err != nil {
		return "", err
	}
	dir := filepath.Join(p.dir, "sink")
	p.onClose(func() { os.RemoveAll(dir) }) // --keep is for logs
	classPath = strings.Join([]string{strings.TrimSpace(kafka), filepath.Join(dir, "jars", "*"), dir}, string(os.PathListSeparator))
	for _, step := range [][]string{
		{"mvn", "-q", "-B", "-itr", "enforcer:enforce", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=jars"},
		{"javac", "-proc:none", "-cp", classPath, "OrderConverter.java"},
	} {
		cmd := exec.CommandContext(ctx, step[0], step[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("building Iceberg's sink with %s: %w\n%.2000s", step[0], err, out)
		}
	}
	return classPath, nil
}

// call sends a request to the REST API, with a body unless that is nil.
func (w *connectWorker) call(ctx context.Context, method, path string, body map[string]string) (err error) {
	var content []byte
	if body != nil {
		if content, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 2000))
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s of Kafka Connect: %s: %s", method, path, response.Status, text)
	}
	return err
}
