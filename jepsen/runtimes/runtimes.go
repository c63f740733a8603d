// Package runtimes starts a scenario's Kafka clients in other languages, from its folders java and librdkafka.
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
	"github.com/cpnode/cpnode/test/must"
)

// Installed are the runtimes of this machine. The zero value has none.
type Installed struct {
	classpath string // of Java
	python    string // directory of Python's libraries
	source    string // directory of the clients
}

// Provide installs the libraries as test/clients does, and compiles the Java clients of jepsen/SCENARIO into the
// directory classes. It reports a missing runtime to out, and goes on without it.
func Provide(ctx context.Context, scenario, classes string, out io.Writer) (r Installed) {
	var root string
	err := must.Try(func() {
		root = must.Get(cluster.ModuleRoot(ctx))
		r.source = filepath.Join(root, "jepsen", scenario)
		r.classpath = r.provideJava(ctx, root, classes)
	})
	if err != nil {
		fmt.Fprintln(out, "no Java clients:", err)
	}
	if err := must.Try(func() { r.python = libraries(ctx, root, "confluent-kafka") }); err != nil {
		fmt.Fprintln(out, "no librdkafka:", err)
	}
	return r
}

// libraries installs a client of test/clients, and says where its libraries are.
func libraries(ctx context.Context, root, client string) string {
	command := exec.CommandContext(ctx, filepath.Join(root, "test", "clients", "run"), "--home", client)
	command.Stderr = os.Stderr
	home := must.Get(command.Output())
	return filepath.Join(strings.TrimSpace(string(home)), "lib")
}

func (r *Installed) provideJava(ctx context.Context, root, classes string) (classpath string) {
	lib := libraries(ctx, root, "java")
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
