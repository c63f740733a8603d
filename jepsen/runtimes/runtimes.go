// Package runtimes starts a scenario's Kafka clients in other languages, from its folders java, librdkafka, kafkajs
// and kafka-go.
package runtimes

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Installed are the runtimes of this machine. The zero value has none.
type Installed struct {
	classpath string // of Java
	python    string // directory of Python's libraries
	modules   string // directory of Node.js's libraries
	kafkaGo   string // the scenario's program
	source    string // directory of the clients
}

// Provide installs the libraries as test/e2e/clients does, and compiles the clients of jepsen/SCENARIO into the directory
// built. It reports a missing runtime to out, and goes on without it.
func Provide(ctx context.Context, scenario, built string, out io.Writer) (r Installed) {
	root, err := cluster.ModuleRoot(ctx)
	if err != nil {
		fmt.Fprintln(out, "no clients but franz-go:", err)
		return r
	}
	r.source = filepath.Join(root, "jepsen", scenario)
	provide := func(folder string, install func()) {
		if _, err := os.Stat(filepath.Join(r.source, folder)); err != nil {
			return // the scenario has no such client
		}
		if err := must.Try(install); err != nil {
			fmt.Fprintf(out, "no %s clients: %v\n", folder, err)
		}
	}
	provide("java", func() { r.classpath = r.provideJava(ctx, root, built) })
	provide("librdkafka", func() { r.python = filepath.Join(home(ctx, root, "confluent-kafka"), "lib") })
	provide("kafkajs", func() { r.modules = filepath.Join(home(ctx, root, "kafkajs"), "node_modules") })
	provide("kafka-go", func() { r.kafkaGo = r.buildKafkaGo(ctx, built) })
	return r
}

// home installs a client of test/e2e/clients, and returns its directory.
func home(ctx context.Context, root, client string) string {
	command := exec.CommandContext(ctx, filepath.Join(root, "test", "e2e", "clients", "run"), "--home", client)
	command.Stderr = os.Stderr
	return strings.TrimSpace(string(must.Get(command.Output())))
}

// buildKafkaGo builds a module of its own, so that cpnode does not depend on kafka-go.
func (r *Installed) buildKafkaGo(ctx context.Context, built string) (program string) {
	program = must.Get(filepath.Abs(filepath.Join(built, "kafka-go")))
	command := exec.CommandContext(ctx, "go", "build", "-C", filepath.Join(r.source, "kafka-go"), "-o", program)
	out, err := command.CombinedOutput()
	must.Hold(err == nil, "go build: %w: %s", err, out)
	return program
}

func (r *Installed) provideJava(ctx context.Context, root, classes string) (classpath string) {
	lib := filepath.Join(home(ctx, root, "java"), "lib")
	sources := must.Get(filepath.Glob(filepath.Join(r.source, "java", "*.java")))
	out, err := exec.CommandContext(ctx, "javac", append([]string{"-cp", lib + "/*", "-d", classes}, sources...)...).CombinedOutput()
	must.Hold(err == nil, "javac: %w: %s", err, out)
	return classes + ":" + lib + "/*"
}

// HasJava reports whether Java can be used.
func (r *Installed) HasJava() bool { return r.classpath != "" }

// HasLibrdkafka reports whether Librdkafka can be used.
func (r *Installed) HasLibrdkafka() bool { return r.python != "" }

// Java is a command that runs a class. The JVM is small and starts quickly, since the nodes need the processors.
func (r *Installed) Java(class string, args ...string) *exec.Cmd {
	flags := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", r.classpath, class}
	return exec.Command("java", append(flags, args...)...)
}

// Librdkafka is a command that runs a Python script.
func (r *Installed) Librdkafka(script string, args ...string) *exec.Cmd {
	command := exec.Command("python3", append([]string{filepath.Join(r.source, "librdkafka", script)}, args...)...)
	// Unbuffered, Python writes a line in pieces, and a kill can fall between them.
	command.Env = append(os.Environ(), "PYTHONPATH="+r.python, "PYTHONUNBUFFERED=")
	return command
}

// HasKafkaJS reports whether KafkaJS can be used.
func (r *Installed) HasKafkaJS() bool { return r.modules != "" }

// KafkaJS is a command that runs a CommonJS script.
func (r *Installed) KafkaJS(script string, args ...string) *exec.Cmd {
	command := exec.Command("node", append([]string{filepath.Join(r.source, "kafkajs", script)}, args...)...)
	command.Env = append(os.Environ(), "NODE_PATH="+r.modules)
	return command
}

// HasKafkaGo reports whether KafkaGo can be used.
func (r *Installed) HasKafkaGo() bool { return r.kafkaGo != "" }

// KafkaGo is a command that runs the scenario's program.
func (r *Installed) KafkaGo(args ...string) *exec.Cmd { return exec.Command(r.kafkaGo, args...) }
