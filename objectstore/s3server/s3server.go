// Package s3server runs versitygw, a real S3 server, as a child process for tests. It is built from the nested
// module and stores objects in a directory.
package s3server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
)

// The server's credentials.
const (
	AccessKey = "cpnode"
	SecretKey = "a-secret-for-tests"
	Region    = "us-east-1"
)

// patience is the timeout for the server's startup.
const patience = 20 * time.Second

// ErrOffline: the server's module is not cached, and cannot be downloaded.
var ErrOffline = errors.New("the S3 server's module cannot be had without network")

// Server is one server process. It is not safe for concurrent use.
type Server struct {
	// Endpoint is its URL.
	Endpoint string
	// Directory holds each bucket's objects in a directory of the bucket's name.
	Directory string

	binary, addr, metadata string
	cmd                    *exec.Cmd // nil while it is down
}

// New builds the server without starting it. Its objects are stored under dir, which must exist. It returns
// ErrOffline if the module is unavailable.
func New(dir string) (*Server, error) {
	path, err := binary()
	if err != nil {
		return nil, err
	}
	addr, err := loopback.FreeAddr()
	if err != nil {
		return nil, err
	}
	s := &Server{Endpoint: "http://" + addr, Directory: filepath.Join(dir, "buckets"),
		binary: path, addr: addr, metadata: filepath.Join(dir, "metadata")}
	return s, errors.Join(os.Mkdir(s.Directory, 0o700), os.Mkdir(s.metadata, 0o700))
}

// binary builds the server into Go's build cache, once per process.
var binary = sync.OnceValues(func() (string, error) {
	source, err := sourceDir()
	if err != nil {
		return "", err
	}
	module, err := os.Open(filepath.Join(source, "versitygw"))
	if err != nil {
		return "", err
	}
	defer module.Close() //nolint:errcheck // it was only locked
	// Several packages' tests get here concurrently. The lock only saves them from each compiling it.
	_ = syscall.Flock(int(module.Fd()), syscall.LOCK_EX)
	output, err := exec.Command("go", "tool", "-C", module.Name(), "-n", "versitygw").Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("building the S3 server: %w: %s", err, exit.Stderr)
	}
	if err != nil && offline(err.Error()) {
		err = fmt.Errorf("%w: %w", ErrOffline, err)
	}
	return strings.TrimSpace(string(output)), err
})

// sourceDir is this package's directory. A build with -trimpath knows only its import path.
func sourceDir() (string, error) {
	_, self, _, _ := runtime.Caller(0)
	dir := filepath.Dir(self)
	if filepath.IsAbs(dir) {
		return dir, nil
	}
	output, err := exec.Command("go", "list", "-f", "{{.Dir}}", reflect.TypeFor[Server]().PkgPath()).Output()
	if err != nil {
		return "", fmt.Errorf("finding the source of %s: %w", dir, err)
	}
	return strings.TrimSpace(string(output)), nil
}

func offline(output string) bool {
	for _, sign := range []string{"dial tcp", "no such host", "GOPROXY=off", "module lookup disabled", "TLS handshake timeout"} {
		if strings.Contains(output, sign) {
			return true
		}
	}
	return false
}

// Start starts the server unless it runs, always on the same address and objects, and
// waits until it listens.
func (s *Server) Start() error {
	if s.cmd != nil {
		return nil
	}
	cmd := exec.Command(s.binary, "--port", s.addr, "--access", AccessKey, "--secret", SecretKey, "--region", Region, "--quiet",
		"posix", "--sidecar", s.metadata, s.Directory)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cmd = cmd
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("tcp", s.addr)
		if err == nil {
			return c.Close()
		}
		if time.Now().After(deadline) {
			return errors.Join(fmt.Errorf("the S3 server does not answer: %w", err), s.Kill())
		}
	}
}

// Kill sends SIGKILL to a running server. It fails if the server had already exited.
func (s *Server) Kill() error {
	if s.cmd == nil {
		return nil
	}
	_ = s.cmd.Process.Kill() // it may have exited already, which Wait reports
	err := s.cmd.Wait()
	s.cmd = nil
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Sys().(syscall.WaitStatus).Signaled() {
		return nil
	}
	return fmt.Errorf("the S3 server ended by itself: %w", err)
}

// MakeBucket creates a bucket and returns its configuration.
func (s *Server) MakeBucket(ctx context.Context, name string) (objectstore.S3Config, error) {
	config := objectstore.S3Config{Endpoint: s.Endpoint, Bucket: name, Region: Region, AccessKey: AccessKey, SecretKey: SecretKey}
	client, err := minio.New(s.addr, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region})
	if err != nil {
		return config, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return config, client.MakeBucket(ctx, name, minio.MakeBucketOptions{Region: Region})
}
