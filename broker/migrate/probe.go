package migrate

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	probeInterval = 10 * time.Second
	// maxReportBytes keeps a report within a broker's heartbeat.
	maxReportBytes = 256
)

// Probe checks whether one node or broker reaches every broker of the source. Each has its own file and network.
type Probe struct {
	sourceFile string
	lineage    func() store.Lineage
	report     atomic.Pointer[console.Source]
}

// NewProbe registers its metric, if registerer is not nil.
func NewProbe(sourceFile string, lineage func() store.Lineage, registerer prometheus.Registerer) *Probe {
	p := &Probe{sourceFile: sourceFile, lineage: lineage}
	p.report.Store(&console.Source{})
	promauto.With(registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "cpnode_migration_source_up", Help: "1 if this process reaches every broker of the source, else 0.",
	}, func() float64 { return count(p.Report().ClusterID != "") })
	return p
}

// Report returns the latest result, which is empty before the first.
func (p *Probe) Report() *console.Source { return p.report.Load() }

// Run probes until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	s := source.New(p.sourceFile, nil)
	defer s.Close()
	for ; ctx.Err() == nil; sleep.For(ctx, probeInterval) {
		id, err := p.probe(ctx, s)
		p.report.Store(&console.Source{ClusterID: id[:min(len(id), maxReportBytes)], Problem: messageOf(err, maxReportBytes)})
	}
}

func (p *Probe) probe(ctx context.Context, s *source.Source) (clusterID string, err error) {
	if err := ops.NotOwner(p.lineage()); err != nil {
		return "", err
	}
	return admin.Probe(ctx, s, p.sourceFile)
}
