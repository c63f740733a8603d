package kafka

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// phase is what the brokers and the bucket did during one measurement.
type phase struct {
	s3sim.Stats             // of records
	billed      s3sim.Stats // with the archive and the probes
	took        time.Duration
	cpu         time.Duration    // of all brokers
	used        []procstat.Usage // CPU time and bytes written, by process
}

// diskBytes were written by all brokers.
func (p phase) diskBytes() (sum int64) {
	for _, u := range p.used {
		sum += u.Written
	}
	return sum
}

// cpuPercent is of one core.
func (p phase) cpuPercent() float64 { return 100 * ratio(p.cpu, p.took) }

// rate is the MB/s of so many records in this phase.
func (p phase) rate(records int64) float64 { return megabytes(records) / p.took.Seconds() }

// efficiency is the MB of so many records for a second of this phase's CPU time.
func (p phase) efficiency(records int64) float64 { return ratio(megabytes(records), p.cpu.Seconds()) }

// measure runs one phase. Its name goes into those of the profiles.
func (p *peer) measure(ctx context.Context, name string, do func() error) (measured phase, _ error) {
	if p.baseline {
		name = "baseline-" + name
	}
	saveProfiles, err := p.startProfiles(ctx, name)
	if err != nil {
		return measured, err
	}
	if p.bucket != nil {
		p.bucket.Reset()
	}
	before, beforeErr := p.usage()
	began := time.Now()
	err = do()
	measured.took = time.Since(began)
	after, afterErr := p.usage()
	for i := range min(len(before), len(after)) {
		used := procstat.Usage{CPU: after[i].CPU - before[i].CPU, Written: after[i].Written - before[i].Written}
		measured.cpu, measured.used = measured.cpu+used.CPU, append(measured.used, used)
	}
	if p.bucket != nil {
		measured.billed = p.bucket.Stats()
		measured.Stats = measured.billed.Matching(isOfRecords)
	}
	return measured, errors.Join(err, beforeErr, afterErr, saveProfiles())
}

// isOfRecords includes the files of tables, whose folder lies in that of the archive.
func isOfRecords(key string) bool {
	return !ops.IsArchiveKey(key) || strings.HasPrefix(key, tables.DefaultPrefix+"/")
}

// usage is that of each process so far.
func (p *peer) usage() (all []procstat.Usage, _ error) {
	for _, pid := range p.pids {
		used, err := procstat.Of(pid)
		if err != nil {
			return nil, err
		}
		all = append(all, used)
	}
	return all, nil
}

// startProfiles starts a CPU profile on each node, if --profile asks for that. save ends them,
// and writes DIR/WORK-PHASE-NODE.cpu and .heap.
func (p *peer) startProfiles(ctx context.Context, phase string) (save func() error, err error) {
	var profiles []*net.TCPConn
	save = func() (err error) {
		for i, cpu := range profiles {
			path := filepath.Join(p.run.profiles, fmt.Sprintf("%s-%s-%s", p.run.work.name, phase, p.processName(i)))
			// A half-close cancels the request: the node ends the profile early, and still sends it.
			err = errors.Join(err, cpu.CloseWrite(), saveProfile(cpu, path+".cpu"))
			heap, dialErr := requestProfile(ctx, p.pprofAddrs[i], "heap")
			if err = errors.Join(err, dialErr); dialErr == nil {
				err = errors.Join(err, saveProfile(heap, path+".heap"))
			}
		}
		return err
	}
	if p.run.profiles == "" {
		return save, nil
	}
	if err := os.MkdirAll(p.run.profiles, 0o755); err != nil {
		return nil, err
	}
	for _, addr := range p.pprofAddrs {
		conn, err := requestProfile(ctx, addr, "profile?seconds=86400")
		if err != nil {
			return nil, errors.Join(err, save())
		}
		profiles = append(profiles, conn)
	}
	return save, nil
}

func (p *peer) processName(i int) string {
	if p.cluster == nil {
		return p.name
	}
	return p.processes()[i].ID
}

func requestProfile(ctx context.Context, addr, profile string) (*net.TCPConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintf(conn, "GET /debug/pprof/%s HTTP/1.1\r\nHost: %s\r\n\r\n", profile, addr); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn.(*net.TCPConn), nil
}

func saveProfile(conn net.Conn, path string) error {
	defer conn.Close()
	conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	defer response.Body.Close()
	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", path, response.Status, profile)
	}
	return os.WriteFile(path, profile, 0o644)
}
