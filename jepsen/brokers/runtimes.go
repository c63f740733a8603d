package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/must"
)

// runtimes start clients in other languages. What is not installed is empty.
type runtimes struct {
	classpath string // of Java
	python    string // directory of Python's libraries
	source    string // directory of the clients
}

// provideRuntimes installs the libraries as test/clients does, and compiles what is to run. Without
// a runtime the others go on.
func (r *running) provideRuntimes(ctx context.Context) {
	var root string
	err := must.Try(func() {
		root = must.Get(cluster.ModuleRoot(ctx))
		r.runtimes.source = filepath.Join(root, "jepsen", "brokers")
		r.runtimes.classpath = r.provideJava(ctx, root)
	})
	if err != nil {
		fmt.Fprintln(r.out, "no Java clients:", err)
	}
	if err := must.Try(func() { r.runtimes.python = libraries(ctx, root, "confluent-kafka") }); err != nil {
		fmt.Fprintln(r.out, "no librdkafka:", err)
	}
}

// libraries installs a client of test/clients, and says where its libraries are.
func libraries(ctx context.Context, root, client string) string {
	command := exec.CommandContext(ctx, filepath.Join(root, "test", "clients", "run"), "--home", client)
	command.Stderr = os.Stderr
	home := must.Get(command.Output())
	return filepath.Join(strings.TrimSpace(string(home)), "lib")
}

func (r *running) provideJava(ctx context.Context, root string) (classpath string) {
	lib := libraries(ctx, root, "java")
	sources := must.Get(filepath.Glob(filepath.Join(r.runtimes.source, "java", "*.java")))
	classes := r.path("java")
	out, err := exec.CommandContext(ctx, "javac", append([]string{"-cp", lib + "/*", "-d", classes}, sources...)...).CombinedOutput()
	must.Hold(err == nil, "javac: %w: %s", err, out)
	return classes + ":" + lib + "/*"
}

// java is a command that runs a class of the directory java. It is small and soon under way, since
// the nodes need the processors.
func (r *runtimes) java(class string, args ...string) *exec.Cmd {
	flags := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", r.classpath, class}
	return exec.Command("java", append(flags, args...)...)
}

// librdkafka is a command that runs its writer.
func (r *runtimes) librdkafka(args ...string) *exec.Cmd {
	command := exec.Command("python3", append([]string{filepath.Join(r.source, "librdkafka", "writer.py")}, args...)...)
	command.Env = append(os.Environ(), "PYTHONPATH="+r.python)
	return command
}
