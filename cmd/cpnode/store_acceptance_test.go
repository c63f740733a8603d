package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/acceptance"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/storecheck"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/localcluster"
)

// runAcceptance omits the load, which store_load_test.go covers. test/e2e/stores/acceptance runs the whole command.
func runAcceptance(t *testing.T, first config.Config, second *config.Config, progress io.Writer) *acceptance.Outcome {
	t.Helper()
	test, closeStores, err := storecheck.NewAcceptanceTest(first, second, storecheck.Workload{})
	require.NoError(t, err)
	defer closeStores()
	test.Progress = progress
	outcome, err := test.Run(t.Context())
	require.NoError(t, err)
	return outcome
}

func stepResults(report acceptance.Report) string {
	var results []string
	for _, s := range report.Steps {
		results = append(results, s.Name+"="+string(s.Result))
	}
	return strings.Join(results, " ")
}

func TestAcceptancePassesWithTheConfigurationOfARunningCluster(t *testing.T) {
	t.Parallel()
	skipLoadIfShort(t)
	_, c := simulatedStore(t)
	lake := t.TempDir()
	c.Tables.StoreURL = "file://" + lake
	c.RepairCopyURL = "file://" + lake
	c.Node.NodeID = "production"
	c.Node.DataDir = t.TempDir()
	c.Node.RaftAddr = "127.0.0.1:0"
	c.HTTPAddr = "127.0.0.1:0"
	c.KafkaAddr = "127.0.0.1:0"
	production := c.Server()
	production.Kafka.DrainTime = 0
	production.Logger = slog.New(slog.DiscardHandler)
	node, err := server.Start(t.Context(), production)
	require.NoError(t, err)
	t.Cleanup(func() { node.Close() })
	require.NoError(t, node.WaitReady(t.Context()))
	c.HTTPAddr = node.Addresses().HTTP.Listen
	at := " --endpoints http://" + c.HTTPAddr
	typing(t, exitOK, "", "topic create records --config diskless.latency=bucket"+at)
	typing(t, exitOK, "tea\n", "topic produce records"+at)
	second := config.Default()
	second.ObjectStore.URL = "file://" + t.TempDir()
	second.ResolveObjectStore()

	outcome := runAcceptance(t, c, &second, t.Output())
	require.True(t, outcome.Report.OK, "%s\n%s\n%s", outcome.Problem, outcome.Warnings, strings.Join(outcome.Logs, "\n"))
	require.Equal(t,
		"requests=passed start=passed table=passed kill-leader=passed restore=passed mirror=passed repair=passed failover=passed",
		stepResults(outcome.Report))
	steps := outcome.Report.Steps
	for i := 2; i < len(steps); i++ {
		require.Greater(t, steps[i].Records, steps[i-1].Records, steps[i].Name)
		require.Greater(t, steps[i].Rows, steps[i-1].Rows, steps[i].Name)
	}
	require.Empty(t, keysOfLoadChecks(t, c))
	left, err := os.ReadDir(filepath.Join(second.ObjectStore.Directory, storecheck.LoadPrefix))
	require.NoError(t, err)
	require.Empty(t, left)
	require.Len(t, filesBelow(t, lake), 1)

	require.NoError(t, node.Ready())
	require.Contains(t, typing(t, exitOK, "", "cluster status -o json"+at), `"state": "owner"`)
	require.Equal(t, "tea\n", mustRun(t, strings.Fields("topic consume records --exit"+at)...))
}

// beforeStep is a progress writer that calls do when a step begins.
type beforeStep struct {
	name string
	do   func()
}

func (b beforeStep) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "s  "+b.name+": ") {
		b.do()
	}
	return len(line), nil
}

// The brokers still have the lost object's records in their caches, so a consumer alone would notice nothing.
func TestAcceptanceNamesTheStepInWhichTheStoreLosesAnObject(t *testing.T) {
	t.Parallel()
	skipLoadIfShort(t)
	_, c := simulatedStore(t)
	objects, err := c.LazyObjectStore()
	require.NoError(t, err)
	defer objects.Close()
	var lost string
	outcome := runAcceptance(t, c, nil, beforeStep{"table", func() {
		keys := keysOfLoadChecks(t, c)
		holdsRecords := func(key string) bool { return isRecordUpload(s3sim.Request{Method: http.MethodPut, Key: key}) }
		lost = keys[slices.IndexFunc(keys, holdsRecords)]
		require.NoError(t, objects.Delete(t.Context(), []string{lost})[0])
	}})

	require.False(t, outcome.Report.OK)
	require.Contains(t, stepResults(outcome.Report), "start=passed table=failed kill-leader=not_run restore=not_run mirror=skipped")
	require.Regexp(t, `^step table failed while listing the objects: .*`+filepath.Base(lost), outcome.Problem)
	report, err := json.Marshal(outcome.Report)
	require.NoError(t, err)
	require.Contains(t, string(report), `"reason":"object_missing"`)
	require.NotRegexp(t, `prod/|load-checks|127\.0\.0\.1|`+filepath.Base(lost), string(report))
	require.True(t, outcome.Report.CleanedUp)
	require.Empty(t, keysOfLoadChecks(t, c))
}

// Every name contains "acme", and the store's responses repeat the names.
func TestAcceptanceReportOfAFailingStoreHasNoNames(t *testing.T) {
	t.Parallel()
	denying := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>acme-user may not use %s%s</Message></Error>", r.Host, r.URL.Path)
	}))
	t.Cleanup(denying.Close)
	secret := secretFile(t, "acmeSecretAA")
	keys := " --object.store.access.key acmeaccount --object.store.secret.key.file " + secret
	missing := "file://" + t.TempDir() + "/acme-directory"
	for name, c := range map[string]struct{ flags, cause, says string }{
		"s3":    {"s3://acme-bucket/acme-prefix?region=acme-site&endpoint=" + denying.URL + keys, "denied", "objects may be left"},
		"azure": {"azblob://acme-bucket/acme-prefix?endpoint=" + denying.URL + "/acmeaccount" + keys, "denied", "acme-prefix"},
		"file":  {missing, "no_bucket", "checking the store"},
		"copy":  {"file://" + t.TempDir() + " --copy " + missing, "no_bucket", "checking the second location"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "report.json")
			r := cpnode(t, strings.Fields("store check --acceptance --report "+file+" --object.store.url "+c.flags)...)
			require.Equal(t, exitFailed, r.code, r.stderr)
			require.Regexp(t, `^The test takes .*\n.* costs about \$0\.\d\d`, r.stderr)
			require.Contains(t, r.stderr, c.says)
			require.Regexp(t, "step requests failed while .*acme", r.stderr)
			require.Contains(t, r.stdout, "FAILED in step requests")
			report, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Contains(t, string(report), `"store_cause": "`+c.cause+`"`)
			if name == "s3" {
				require.Regexp(t, `"warnings": \[\s+{\s+"code": "objects_left",\s+"location": "store"`, string(report))
			}
			require.NotRegexp(t, `(?i)acme|127\.0\.0\.1|load-checks|`+os.TempDir(), string(report)+r.stdout)
		})
	}
}

func TestAcceptanceRejectsBadFlagsBeforeItWrites(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	existing := secretFile(t, "precious")
	check := "store check --object.store.url file://" + objects
	runSteps(t, []step{
		{exitUsage, "", check + " --load --report report.json", "--report: needs --acceptance"},
		{exitUsage, "", check + " --acceptance --copy=", "--copy: is empty"},
		{exitUsage, "", check + " --acceptance --copy records-copy", "the second location: .*must be s3://"},
		{exitUsage, "", check + " --acceptance --copy-config missing.yaml", "the second location: .*missing.yaml"},
		{exitUsage, "", check + " --acceptance --report " + existing, "--report: .* exists"},
		{exitUsage, "", check + " --acceptance --report " + objects + "/missing/report.json", "--report: .*no such file"},
	})
	require.Len(t, filesBelow(t, objects), 1)
}

// processesUnder counts the processes whose command line names a path below dir.
func processesUnder(t *testing.T, dir string) (count int) {
	paths, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, path := range paths {
		if line, _ := os.ReadFile(path); strings.Contains(string(line), dir+"/") { // the process may have exited
			count++
		}
	}
	return count
}

// The environment is that of a production node, and would keep the test's nodes from starting.
func TestAcceptanceLeavesNoProcessAfterASignal(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), childBinary(t), "store", "check", "--acceptance", "-o", "json")
			_, c := simulatedStore(t)
			scratch := t.TempDir()
			var stdout, stderr strings.Builder
			cmd.Stdout = &stdout
			cmd.Stderr = &stderr
			cmd.SysProcAttr = localcluster.DiesWithUs()
			cmd.Env = append(os.Environ(), "TMPDIR="+scratch, "CPNODE_OBJECT_STORE_URL="+c.ObjectStore.URL,
				"CPNODE_OBJECT_STORE_ACCESS_KEY="+c.ObjectStore.S3.AccessKey, "CPNODE_OBJECT_STORE_SECRET_KEY_FILE="+c.ObjectSecretFile)
			require.NoError(t, cmd.Start())
			require.Eventually(t, func() bool { return processesUnder(t, scratch) == 3 }, 3*time.Minute, 50*time.Millisecond)
			require.NoError(t, cmd.Process.Signal(signal))
			require.Error(t, cmd.Wait())
			require.Eventually(t, func() bool { return processesUnder(t, scratch) == 0 }, time.Minute, 50*time.Millisecond)
			if signal == syscall.SIGKILL {
				return
			}
			require.Equal(t, exitInterrupted, cmd.ProcessState.ExitCode(), stderr.String())
			var report acceptance.Report
			require.NoError(t, json.Unmarshal([]byte(stdout.String()), &report))
			require.Contains(t, stepResults(report), "requests=passed load=interrupted start=not_run")
			require.Empty(t, keysOfLoadChecks(t, c))
			require.Len(t, filesBelow(t, scratch), 1)
		})
	}
}
